/** Tells from the files of a stopped server that it has no subscriptions, which saves most copies a start. */
import { below, readBytes, statEntry } from '../../../system/files/confined-files.ts'
import { lastCheckpoint } from './control-file.ts'
import { CONTROL_FILE } from './data-directory-names.ts'
import { openWal, readLoggedPages } from './redo-ahead.ts'

/** `SubscriptionRelationId` in 14 to 18. */
const PG_SUBSCRIPTION = 6100
/** `RelMapFile` in relmapper.c: a magic number, a count, and pairs of an OID and a file number. */
const RELATION_MAP = { path: 'global/pg_filenode.map', countAt: 4, entriesAt: 8, entryBytes: 8 }

/** An instance counts as hung if its engine has not responded 30 s after this check began. */
const READ_MS_MAX = 12_000

/** `VACUUM FULL` gives the catalog another file. */
async function findCatalogFile(dataDirectory: string): Promise<string | undefined> {
  const { path, countAt, entriesAt, entryBytes } = RELATION_MAP
  const map = await readBytes(below(dataDirectory, path))
  for (let i = 0, at = entriesAt; i < map.readUInt32LE(countAt); i++, at += entryBytes)
    if (map.readUInt32LE(at) === PG_SUBSCRIPTION) return `global/${map.readUInt32LE(at + 4)}`
  return undefined
}

/** @returns false only if `pg_subscription` is empty, and no WAL that a recovery replays changes it */
export async function mayHaveSubscriptions(dataDirectory: string): Promise<boolean> {
  const catalog = await findCatalogFile(dataDirectory)
  if (catalog === undefined || (await statEntry(below(dataDirectory, catalog)))?.size !== 0) return true
  const { timeline, latestTimeline } = lastCheckpoint(await readBytes(below(dataDirectory, CONTROL_FILE)))
  // After a promotion, the WAL can contain an aborted record, behind which the parser finds nothing.
  if (latestTimeline !== timeline) return true
  const late = AbortSignal.timeout(READ_MS_MAX)
  try {
    // The first page may have been in the kernel's cache when the copy was made.
    return (await readLoggedPages(await openWal(dataDirectory, late))).some(({ file }) => file === catalog)
  } catch (error) {
    if (late.aborted) return true
    throw error
  }
}
