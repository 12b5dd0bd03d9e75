/** Deletes events: those of deleted groups, those older than the retention of their group, and the oldest when space runs out. */
import { setImmediate as turn } from 'node:timers/promises'
import { statement } from '../../system/files/sqlite-statements.ts'
import type { LogStore } from './log-store.ts'

/** The limit for the database with all logs. */
export const LOGS_BYTES_MAX = 2 ** 30
/** Deleting a thousand events takes some milliseconds, in which the region does nothing else. */
const EVENTS_AT_ONCE = 1000
/** Pages that are given back to the file system at once: 4 MiB. */
const PAGES_AT_ONCE = 1024
const DAY_MS = 86_400_000

const pragma = (store: LogStore, name: string): number =>
  Number(Object.values(store.database.prepare(`PRAGMA ${name}`).get() ?? {})[0])

const usedBytes = (store: LogStore): number =>
  (pragma(store, 'page_count') - pragma(store, 'freelist_count')) * pragma(store, 'page_size')

/** @param isStopping the rest is deleted by a later call */
export async function deleteExpiredEvents(
  store: LogStore,
  nowMs: number,
  isStopping: () => boolean = () => false,
  bytesMax = LOGS_BYTES_MAX,
): Promise<void> {
  if (!store.exists) return
  const deleteAll = async (where: string, ...values: readonly number[]): Promise<void> => {
    while (!isStopping() && store.deleteEvents(where, values, EVENTS_AT_ONCE) === EVENTS_AT_ONCE) await turn()
  }
  for (const table of ['log_stream', 'log_group'])
    for (const { id } of statement(store.database, `SELECT id FROM ${table} WHERE name IS NULL`).all()) {
      await deleteAll(`${table} = ?`, Number(id))
      if (!isStopping()) statement(store.database, `DELETE FROM ${table} WHERE id = ?`).run(Number(id))
    }
  for (const { id, retentionDays } of store.groups())
    if (retentionDays !== null) await deleteAll('log_group = ? AND time_ms < ?', id, nowMs - retentionDays * DAY_MS)
  while (!isStopping() && usedBytes(store) > bytesMax && store.deleteEvents('id > ?', [0], EVENTS_AT_ONCE) > 0)
    await turn()
  while (!isStopping() && pragma(store, 'freelist_count') > PAGES_AT_ONCE) {
    store.database.exec(`PRAGMA incremental_vacuum(${PAGES_AT_ONCE})`)
    await turn()
  }
}
