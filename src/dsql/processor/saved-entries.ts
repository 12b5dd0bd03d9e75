/**
 * The entries that a base cannot apply, saved in its own database. A snapshot of the base then has every acknowledged commit, and
 * the restored base replays them (`replay.ts`).
 */
import type { SqlConnection } from '../interface/catalog-hooks.ts'
import type { Position } from '../interface/journal.ts'
import type { BaseOptions } from '../interface/server-options.ts'
import { encodeEntry } from '../journal/entry-encoding.ts'
import { checkJournalId, FLUSH_COMMITS, hasTable, readBasePosition } from './commit-schema.ts'
import { Follower } from './follower.ts'
import { ServerLife } from './server-life.ts'

export const SAVED_TABLE = 'dsql_commit.saved'

/** The last two columns are the progress of a replay. */
const CREATE_TABLE = `CREATE TABLE IF NOT EXISTS ${SAVED_TABLE} (
  position bigint PRIMARY KEY, entry bytea NOT NULL, attempts int NOT NULL DEFAULT 0, is_skipped boolean NOT NULL DEFAULT false)`

/** Saves the entries up to the journal's end that the base has neither applied nor saved. Resolves when they are durable. */
export async function saveJournal(
  options: Omit<BaseOptions, 'catalog'>,
  onProgress: (saved: Position) => void,
): Promise<void> {
  const life = new ServerLife(options)
  try {
    const connection = await life.connect({ session_replication_role: 'replica', synchronous_commit: 'on' })
    await checkJournalId(connection, options.journalId)
    await connection.query(CREATE_TABLE)
    const [[last] = []] = await connection.query(`SELECT max(position) FROM ${SAVED_TABLE}`)
    const position = Math.max(await readBasePosition(connection), Number(last))
    const follower = new Follower({
      ...{ server: options, life, position, needed: () => position },
      apply: async ({ after, entries }) => {
        await connection.run(
          entries.map((entry, i) => ({
            sql: `INSERT INTO ${SAVED_TABLE} VALUES ($1, decode($2, 'base64'))`,
            parameters: [`${after + i + 1}`, Buffer.from(encodeEntry(entry)).toString('base64')],
          })),
        )
        onProgress(after + entries.length)
      },
    })
    await follower.start()
    // The base commits asynchronously, also the entries before the first saved one.
    await connection.query(FLUSH_COMMITS)
  } finally {
    life.end()
  }
}

/** Deletes the saved entries that the base has applied after all. */
export async function discardSaved(connection: SqlConnection, upTo: Position): Promise<void> {
  if (await hasTable(connection, SAVED_TABLE))
    await connection.query(`DELETE FROM ${SAVED_TABLE} WHERE position <= $1`, [`${upTo}`])
}
