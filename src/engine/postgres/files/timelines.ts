/**
 * Timelines that lead nowhere. A promotion that is killed leaves the history file of a timeline that nothing was written
 * to. When a crash recovery then goes on with the timeline before, a standby that looks for the newest one still takes the
 * abandoned one, and cannot start ("requested timeline is not a child of this server's history").
 */
import {
  below,
  type ConfinedPath,
  listNames,
  readText,
  removeEntry,
  statEntry,
} from '../../../system/files/confined-files.ts'
import type { LastCheckpoint } from './control-file.ts'

const HISTORY_FILE = /^([0-9A-F]{8})\.history$/
const WAL_FILE = /^([0-9A-F]{8})[0-9A-F]{16}(\.partial)?$/
/** Timeline, and the LSN at which its successor begins. */
const HISTORY_LINE = /^\s*(\d+)\s+([0-9A-F]+)\/([0-9A-F]+)/gim

/** Returns for each timeline the position at which the next one leaves it. */
const parseHistory = (text: string): ReadonlyMap<number, bigint> =>
  new Map(
    [...text.matchAll(HISTORY_LINE)].map(([, timeline, high, low]) => [
      Number(timeline),
      (BigInt(`0x${high}`) << 32n) | BigInt(`0x${low}`),
    ]),
  )

/** Whether data with this checkpoint cannot go on with the timeline of a history file: as `InitWalRecovery` checks it. */
export function isAbandoned(history: string, { lsn, timeline, latestTimeline }: LastCheckpoint): boolean {
  const ends = parseHistory(history)
  const end = ends.get(timeline)
  return end === undefined || end <= lsn || !ends.has(latestTimeline)
}

/**
 * No engine may run.
 * @param folder of the WAL
 * @param linkedFiles the folder with the files for which it has links
 */
export async function removeAbandonedTimelines(
  folder: ConfinedPath,
  checkpoint: LastCheckpoint,
  linkedFiles = folder,
): Promise<void> {
  const names = await listNames(folder)
  for (const name of names) {
    const id = HISTORY_FILE.exec(name)?.[1]
    if (id === undefined || Number.parseInt(id, 16) <= checkpoint.latestTimeline) continue
    const isLink = (await statEntry(below(folder, name)))?.isSymbolicLink()
    if (!isAbandoned(await readText(below(isLink ? linkedFiles : folder, name)), checkpoint)) continue
    // Its history goes last: without one nothing of it is found.
    for (const each of names) if (WAL_FILE.exec(each)?.[1] === id) await removeEntry(below(folder, each))
    await removeEntry(below(folder, name))
  }
}
