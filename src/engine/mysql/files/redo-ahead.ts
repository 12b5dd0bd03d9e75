/**
 * Reads the pages that InnoDB's recovery will need into the file server's cache. The recovery parses its whole log on one processor
 * before it reads the first page, and then sends a request for each. This reads them meanwhile, with neighbours in one request.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { readRuns, runsOf } from '../../files/page-runs.ts'
import type { DataFile, DataFiles } from '../../interface/file-rules.ts'
import { sampleLog } from './redo-log.ts'

/** The time until MySQL reads its log. It first sends hundreds of small requests, and each would wait for a read. */
const START_MS = 350
/** The share of the bytes that the log may take. */
const LOG_SHARE = 0.5

const PAGE_BYTES = 16_384
/** Files in the data directory, or in the folder of a schema. */
const TABLESPACE_FILE = /^(?:ibdata1|undo_\d+|.+\.ib[du])$/
/** Offsets in the first page of a tablespace (`fsp0fsp.h`). */
const HEADER = { space: 38, flags: 54, end: 58 } as const
/** Limits the first pages that are read to find the numbers of tablespaces. */
const TABLESPACES_MAX = 500

function tablespacePaths(files: DataFiles): string[] {
  const names = (files.names('') ?? []).filter((name) => !name.startsWith('.'))
  const inSchemas = names.flatMap((schema) => (files.names(schema) ?? []).map((name) => `${schema}/${name}`))
  return [...names, ...inSchemas].filter((path) => TABLESPACE_FILE.test(path))
}

/** Tablespaces by number, without compressed ones, whose pages are smaller. */
async function findTablespaces(files: DataFiles): Promise<ReadonlyMap<number, DataFile>> {
  const found = new Map<number, DataFile>()
  const add = async (file: DataFile): Promise<void> => {
    const header = Buffer.alloc(HEADER.end)
    const isComplete = (await file.read(0, header)) === header.length
    const compressedSize = (header.readUInt32BE(HEADER.flags) >>> 1) & 0xf
    if (isComplete && compressedSize === 0) found.set(header.readUInt32BE(HEADER.space), file)
  }
  const paths = tablespacePaths(files).slice(0, TABLESPACES_MAX)
  await Promise.all(paths.flatMap((path) => files.file(path) ?? []).map(add))
  return found
}

export async function readAheadOfRecovery(files: DataFiles, bytesMax: number): Promise<void> {
  await pause(START_MS)
  const pagesBySpace = new Map<number, Set<number>>()
  let bytes = 0
  for await (const piece of sampleLog(files)) {
    for (const { space, page } of piece.pages) pagesBySpace.getOrInsertComputed(space, () => new Set()).add(page)
    bytes += piece.bytes
    if (bytes >= bytesMax * LOG_SHARE) break
  }
  if (pagesBySpace.size === 0) return

  const tablespaces = [...(await findTablespaces(files))]
  const runs = tablespaces.flatMap(([space, file]) => runsOf(file, pagesBySpace.get(space) ?? [], PAGE_BYTES))
  await readRuns(runs, bytesMax - bytes)
}
