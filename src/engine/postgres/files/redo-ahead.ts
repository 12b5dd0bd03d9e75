/**
 * Reads the pages that PostgreSQL's recovery will need into the file server's cache. The recovery itself reads one page after
 * the other, when it reaches a WAL record that changes it. This reads them in the order of their files, many at once.
 */
import { constants } from 'node:fs'
import { below, listNames, withFile } from '../../../system/files/confined-files.ts'
import { readRuns, runsOf } from '../../files/page-runs.ts'
import type { DataFile, DataFiles } from '../../interface/file-rules.ts'
import { redoStart, walFileBytes } from './control-file.ts'
import { CONTROL_FILE, WAL_FOLDER } from './data-directory-names.ts'
import { type PageReference, WAL_PAGE_BYTES, WalBlocks } from './wal-blocks.ts'

const PAGE_BYTES = 8192
/** The timeline and the two halves of the file's number. */
const WAL_FILE = /^([0-9A-F]{8})([0-9A-F]{8})([0-9A-F]{8})$/
/** Reads double in size, as most WAL is short. */
const WAL_READ_BYTES = { first: 128 << 10, most: 1 << 20 }

type ReadableFile = Pick<DataFile, 'read'>

/** The control file and the WAL. */
export interface WalFiles extends Pick<DataFiles, 'names'> {
  file(path: string): ReadableFile | undefined
}

/** Returns the `WalFiles` of a mounted data directory. @param signal makes further reads fail */
export async function openWal(dataDirectory: string, signal?: AbortSignal): Promise<WalFiles> {
  const names = await listNames(below(dataDirectory, WAL_FOLDER))
  return {
    names: (directory) => (directory === WAL_FOLDER ? names : undefined),
    file: (path) => ({
      read: (offset, into) =>
        withFile(below(dataDirectory, path), constants.O_RDONLY, async (file) => {
          signal?.throwIfAborted()
          return (await file.read(into, 0, into.length, offset)).bytesRead
        }),
    }),
  }
}

/** Reads up to `length` bytes; fewer only at the end of the file. */
async function readBytes(file: ReadableFile, offset: number, length: number): Promise<Buffer> {
  const into = Buffer.alloc(length)
  return into.subarray(0, await file.read(offset, into))
}

export async function readControl(files: WalFiles, path = CONTROL_FILE): Promise<Buffer | undefined> {
  const controlFile = files.file(path)
  return controlFile && readBytes(controlFile, 0, PAGE_BYTES)
}

export async function readAheadOfRecovery(files: DataFiles, bytesMax: number): Promise<void> {
  const control = await readControl(files)
  const redo = control && redoStart(control)
  if (control === undefined || redo === undefined) return
  const { pages } = await readWal(files, new WalBlocks(redo), walFileBytes(control), Math.floor(bytesMax / PAGE_BYTES))
  const runs = [...Map.groupBy(pages, ({ file }) => file)].flatMap(([path, references]) => {
    // The file is missing if the relation was dropped later.
    const file = files.file(path)
    return file === undefined
      ? []
      : runsOf(
          file,
          references.map(({ page }) => page),
          PAGE_BYTES,
        )
  })
  await readRuns(runs, bytesMax)
}

/** All pages that were changed since the last checkpoint, which may not be in their files yet. */
export async function readLoggedPages(files: WalFiles): Promise<readonly PageReference[]> {
  const control = await readControl(files)
  const redo = control && redoStart(control)
  if (control === undefined || redo === undefined) return []
  const wal = new WalBlocks(redo, { includesNew: true })
  return (await readWal(files, wal, walFileBytes(control))).pages
}

/** Reads the WAL from the start of the recovery to its end, or until it refers to as many pages as can be cached. */
export async function readWal(
  files: WalFiles,
  wal: WalBlocks,
  fileBytes: number,
  pagesMax = Number.POSITIVE_INFINITY,
): Promise<WalBlocks> {
  const segments = walFiles(files, fileBytes)
  let lsn = wal.redo - (wal.redo % WAL_PAGE_BYTES)
  const buffer = Buffer.allocUnsafe(WAL_READ_BYTES.most)
  for (let readBytesMax = WAL_READ_BYTES.first; wal.pages.length < pagesMax; readBytesMax *= 2) {
    const file = segments.get(Math.floor(lsn / fileBytes))
    if (file === undefined) return wal
    const within = lsn % fileBytes
    const length = Math.min(readBytesMax, buffer.length, fileBytes - within)
    const bytes = buffer.subarray(0, await file.read(within, buffer.subarray(0, length)))
    for (let at = 0; at < length; at += WAL_PAGE_BYTES, lsn += WAL_PAGE_BYTES)
      if (!wal.add(bytes.subarray(at, at + WAL_PAGE_BYTES), lsn)) return wal
  }
  return wal
}

/**
 * Reads only the last WAL files, going back until they contain a record. Later ones may be preallocated, or have only the middle
 * of an unfinished record.
 */
export async function readWalTail(files: WalFiles, redo: number, fileBytes: number): Promise<WalBlocks> {
  const last = walFiles(files, fileBytes)
    .keys()
    .reduce((a, b) => Math.max(a, b), 0)
  for (let count = 1; ; count *= 2) {
    const from = Math.max(redo, (last + 1 - count) * fileBytes)
    const wal = await readWal(files, new WalBlocks(from), fileBytes)
    if (from === redo || wal.endLsn(fileBytes) > 0) return wal
  }
}

/** WAL files by number, each from the latest timeline that contains it. */
function walFiles(files: WalFiles, fileBytes: number): ReadonlyMap<number, ReadableFile | undefined> {
  // A reader's WAL folder is a link; the WAL of its view is next to the data directory (`reader-wal.ts`).
  const folder = [`../${WAL_FOLDER}`, WAL_FOLDER].find((each) => files.names(each) !== undefined) ?? WAL_FOLDER
  const names = (files.names(folder) ?? []).filter((name) => WAL_FILE.test(name)).sort()
  return new Map(
    names.map((name) => {
      const [, , high = '', low = ''] = WAL_FILE.exec(name) ?? []
      const number = Number.parseInt(high, 16) * (2 ** 32 / fileBytes) + Number.parseInt(low, 16)
      return [number, files.file(`${folder}/${name}`)] as const
    }),
  )
}
