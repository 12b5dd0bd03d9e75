/**
 * Collects the planner's statistics after an upgrade to another major version, which does not carry all of them over. First rough
 * ones, which take little time for each table, and then complete ones.
 */
import { below, removeEntry, statEntry } from '../../../system/files/confined-files.ts'
import { type SessionAddress, withSession } from '../sql/session.ts'
import { databaseNames } from './upgrade-check.ts'

/** A file that is in the data directory, until all statistics are complete. */
export const STATISTICS_FILE = 'borealis.statistics'

const ANALYZE_MS_MAX = 24 * 3_600_000
/** The sample has 300 rows for each unit of this setting. */
const ROUGH_TARGET = 1

async function analyze(socket: SessionAddress, target: number | undefined): Promise<void> {
  for (const database of await databaseNames(socket))
    await withSession({ ...socket, database }, ANALYZE_MS_MAX, async (query) => {
      if (target !== undefined) await query(`SET default_statistics_target = ${target}`)
      await query('ANALYZE')
    })
}

/** Collects rough statistics. Call it before clients connect. */
export const collectRoughStatistics = (socket: SessionAddress): Promise<void> => analyze(socket, ROUGH_TARGET)

/** Does nothing unless the data was upgraded. If the server ends meanwhile, the next writer begins again. */
export async function completeStatistics(dataDirectory: string, socket: SessionAddress): Promise<void> {
  const path = below(dataDirectory, STATISTICS_FILE)
  if ((await statEntry(path)) === undefined) return
  await analyze(socket, undefined)
  await removeEntry(path)
}
