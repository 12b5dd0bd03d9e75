/** Copies unlogged tables and the configuration tables of extensions from a source that no longer writes. */
import { identifier, qualified } from '../../../sql/quoting.ts'
import {
  findUserCode,
  listTables,
  refuseUserCode,
  requireTables,
  type Table,
  type TablePair,
} from '../catalog/tables.ts'
import type { SubscriptionState } from '../target/subscription.ts'
import { allowDdl, checkSuperuserWrites, forbidDdl } from '../target/superuser-writes.ts'
import type { SessionPair } from './session-pair.ts'
import { KEEP_RAW_BYTES, readRows, withColumns, writeRows } from './table-rows.ts'

/** Each side uses its own condition, as the source's is untrusted SQL. */
async function copyTable({ source, target }: SessionPair, { from, to }: TablePair): Promise<void> {
  const columns = from.columns.filter((column) => to.columns.includes(column))
  const selection = `(SELECT ${columns.map(identifier).join(', ')} FROM ONLY ${qualified(from)} ${from.condition})`
  await target.query(`DELETE FROM ONLY ${qualified(to)} ${to.condition}`)
  await writeRows(target, withColumns(to, columns), readRows(source, selection))
}

export async function copyUnpublishedTables(pair: SessionPair, state: SubscriptionState): Promise<void> {
  const { source, target, channel } = pair
  // An import leaves out the jobs of pg_cron.
  const isCopied = ({ kind, schema }: Table): boolean =>
    kind === 'unlogged' || (kind === 'configuration' && (channel.isManaged || schema !== 'cron'))
  const tables = (await listTables(source)).filter(isCopied)
  if (tables.length === 0) return
  if (channel.isManaged) refuseUserCode(await findUserCode(source, tables, { countsTriggers: false }))
  await forbidDdl(target, channel.id)
  try {
    const pairs = await requireTables(tables, target)
    await checkSuperuserWrites(target, pairs)
    for (const { query } of [source, target]) await query(`BEGIN; ${KEEP_RAW_BYTES}`)
    for (const each of pairs) await copyTable(pair, each)
    for (const { query } of [source, target]) await query('COMMIT')
  } catch (error) {
    await target.query('ROLLBACK')
    throw error
  } finally {
    if (!state.isAppliedAsSuperuser) await allowDdl(target, channel.id)
  }
}
