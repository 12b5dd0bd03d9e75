/**
 * Reads the pages that InnoDB's recovery will need into the file server's cache. The recovery parses its whole log on one processor
 * before it reads the first page, and then sends a request for each. This reads them meanwhile, with neighbours in one request.
 */
import { setTimeout as pause } from 'node:timers/promises'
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

/** Pages between two that are needed are read, too: they cost less than another request, and the sample may have missed them. */
const GAP_PAGES_MAX = 2
const RUN_PAGES_MAX = 16

interface Run {
  readonly first: number
  count: number
}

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

function runsOf(pages: Iterable<number>): Run[] {
  const runs: Run[] = []
  for (const page of Uint32Array.from(pages).sort()) {
    const last = runs.at(-1)
    const count = page + 1 - (last?.first ?? 0)
    if (last !== undefined && count <= Math.min(RUN_PAGES_MAX, last.count + GAP_PAGES_MAX + 1)) last.count = count
    else runs.push({ first: page, count: 1 })
  }
  return runs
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

  const unused = new Uint8Array(RUN_PAGES_MAX * PAGE_BYTES)
  for (const [space, file] of await findTablespaces(files)) {
    // One at a time, so that MySQL's own reads get through.
    for (const { first, count } of runsOf(pagesBySpace.get(space) ?? [])) {
      bytes += count * PAGE_BYTES
      if (bytes > bytesMax) return
      await file.read(first * PAGE_BYTES, unused.subarray(0, count * PAGE_BYTES))
    }
  }
}
