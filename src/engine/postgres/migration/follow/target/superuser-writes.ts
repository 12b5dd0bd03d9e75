/**
 * Makes it safe for the superuser to write users' tables: they must not call users' code, and an event trigger refuses DDL, so that
 * none is added after the check.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { DEFINER_SETTINGS } from '../../../sql/definer-settings.ts'
import { SUPERUSER } from '../../../sql/role-names.ts'
import { createEventTrigger, dropEventTrigger } from '../../../sql/service-event-triggers.ts'
import { queryRow, type Session } from '../../connection/sessions.ts'
import { channelName } from '../catalog/names.ts'
import { displayName, findUserCode, refuseUserCode, type Table, type TablePair } from '../catalog/tables.ts'

const POLL_MS = 10
export const FIRST_APPLYING_AS_TABLE_OWNER = 16

const guardName = (id: string): string => `${channelName(id)}_ddl`

const createGuard = (name: string): string => `${dropEventTrigger(name)};
CREATE FUNCTION pg_catalog.${name}() RETURNS event_trigger LANGUAGE plpgsql ${DEFINER_SETTINGS} AS $borealis$
BEGIN
  IF session_user <> '${SUPERUSER}' THEN
    RAISE EXCEPTION 'cannot execute % while this cluster follows another', tg_tag USING ERRCODE = 'read_only_sql_transaction';
  END IF;
END$borealis$;
${createEventTrigger(name, 'ddl_command_start')}`

const END_EARLIER_TRANSACTIONS = `
SELECT pg_terminate_backend(pid) FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid
  WHERE datname = current_database() AND NOT rolsuper AND (xact_start <= $1 OR state = 'disabled' AND backend_start <= $1)`

const PREPARED = `SELECT format('prepared transaction %L', gid) AS text FROM pg_prepared_xacts WHERE database = current_database()`

/** A table's owner cannot apply changes under forced row security, which must stay on: applications can read the target. */
export const appliesAsSuperuser = (major: number, tables: readonly Table[]): boolean =>
  tables.some(({ forcesRowSecurity }) => major < FIRST_APPLYING_AS_TABLE_OWNER || forcesRowSecurity)

/** Call this outside of a transaction. */
export async function forbidDdl(target: Session, id: string): Promise<void> {
  await target.query(createGuard(guardName(id)))
  const { now } = await queryRow(target, 'SELECT now()::text')
  while ((await target.query(END_EARLIER_TRANSACTIONS, [now])).length > 0) await sleep(POLL_MS)
  // These could commit DDL later.
  refuseUserCode((await target.query(PREPARED)).map(({ text }) => `${text}`))
}

export async function allowDdl(target: Session, id: string): Promise<void> {
  await target.query(dropEventTrigger(guardName(id)))
}

/** @param pairs read after `forbidDdl` @throws EngineError if writing them could run users' code */
export async function checkSuperuserWrites(target: Session, pairs: readonly TablePair[]): Promise<void> {
  const tables = pairs.map(({ to }) => to)
  const extended = pairs.filter(
    ({ from, to }) => !to.isOfSuperuser && to.columns.some((column) => !from.columns.includes(column)),
  )
  refuseUserCode([
    ...(await findUserCode(target, tables, { countsTriggers: true })),
    ...extended.map(({ to }) => `${displayName(target, to)} (the default of an added column)`),
  ])
}
