/** Copies the passwords that have changed, if the source's login can read them. */
import { queryRow, type Session } from '../../connection/sessions.ts'
import { SERVICE_ROLE } from '../catalog/names.ts'
import type { SessionPair } from './session-pair.ts'

const ROLES = `SELECT rolname AS name, rolpassword AS verifier, concat(oid, '/', xmin) AS stamp FROM pg_authid WHERE rolname !~ $1`

const SET_PASSWORDS = `
UPDATE pg_authid SET rolpassword = verifier FROM json_to_recordset($1) AS (name text, verifier text)
  WHERE rolname = name AND rolpassword IS DISTINCT FROM verifier AND NOT rolsuper AND rolname !~ $2 AND name <> ALL ($3)`

/** @param kept the roles that keep their passwords on the target */
export async function copyPasswords(source: Session, target: Session, kept: readonly string[]): Promise<void> {
  const { isReadable } = await queryRow(source, `SELECT has_table_privilege('pg_authid', 'SELECT') AS "isReadable"`)
  if (!isReadable) return
  const roles = await source.query('SELECT rolname AS name, rolpassword AS verifier FROM pg_authid')
  await target.query(SET_PASSWORDS, [JSON.stringify(roles), SERVICE_ROLE, kept])
}

/** Returns a value for each role that changes with its password, and reveals nothing about it. Needs a superuser. */
export const roleStamps = async (source: Session): Promise<string[]> =>
  (await source.query(ROLES, [SERVICE_ROLE])).map(({ stamp }) => `${stamp}`)

/** Lists the roles whose passwords differ although the source's have these stamps. The service sets the master user's on both sides. */
export async function divergedPasswords(
  { server, source, target }: SessionPair,
  stamps: readonly string[],
): Promise<string[]> {
  if (stamps.length === 0) return []
  const unchanged = new Set(stamps)
  const own = new Map((await target.query(ROLES, [SERVICE_ROLE])).map(({ name, verifier }) => [name, verifier]))
  return (await source.query(ROLES, [SERVICE_ROLE]))
    .filter(({ name, verifier, stamp }) => unchanged.has(`${stamp}`) && own.get(name) !== verifier)
    .map(({ name }) => `${name}`)
    .filter((name) => name !== server.master.name.toLowerCase())
}
