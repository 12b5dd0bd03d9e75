/** Copies what replication leaves out, or applies with another meaning. */
import { accountText } from '../../accounts/account-state.ts'
import { tokenAuthentication } from '../../accounts/token-users.ts'
import { identifier, literal } from '../../sql/quoting.ts'
import type { Row } from '../../sql/session.ts'
import { TOKEN_USER } from '../../sql/user-names.ts'
import { applyRetention } from '../../surface/binary-log-retention.ts'
import { identifySystemZone } from '../catalog/system-zone.ts'
import { ofUsers, quotedName } from '../catalog/tables.ts'
import type { Session } from '../connection/session.ts'
import { parseDefiner } from '../load/account-import.ts'

const EVENTS = `SELECT event_schema AS db, event_name AS name, definer AS definer, status AS status,
  character_set_client AS client, collation_connection AS collation, time_zone AS zone, execute_at AS once,
  interval_value AS step, interval_field AS unit, starts AS starts, ends AS ends
  FROM information_schema.events WHERE ${ofUsers('event_schema')} OR event_name LIKE 'rds\\_gsh\\_%'`

/** Keeps the event's definer and character sets, which the statement would take from the administrator's session. */
async function alterEvent(target: Session, event: Row, clause: string, zone = '+00:00'): Promise<void> {
  const sql = `ALTER DEFINER = ${accountText(parseDefiner(`${event.definer}`))} EVENT ${quotedName(event)} ${clause}`
  const client = identifier(`${event.client}`)
  const encoded = await target.encode(sql, `${event.client}`)
  await target.run(
    `SET character_set_client = ${client}, collation_connection = ${literal(`${event.collation}`)}, time_zone = ${literal(zone)}`,
  )
  await target.run(encoded)
  await target.run("SET NAMES utf8mb4, time_zone = '+00:00'")
}

function scheduleOf({ once, step, unit, starts, ends }: Row): string {
  const time = (text: unknown): string => `'${`${text}`.replace(/[^\d :-]/g, '')}'`
  if (once) return `AT ${time(once)}`
  return `EVERY ${time(step)} ${unit?.replace(/\W/g, '')} STARTS ${time(starts)}${ends ? ` ENDS ${time(ends)}` : ''}`
}

/** Moves replicated events from the time zone of the cluster's host, which is UTC, to that of the source's. */
export async function copyEventZones(source: Session, target: Session): Promise<void> {
  const inSystemZone = async ({ query }: Session) => (await query(EVENTS)).filter(({ zone }) => zone === 'SYSTEM')
  const zone = await identifySystemZone(source)
  if (zone === 'SYSTEM') return
  const originals = new Map((await inSystemZone(source)).map((each) => [quotedName(each), each]))
  for (const event of await inSystemZone(target)) {
    const original = originals.get(quotedName(event))
    if (original) await alterEvent(target, event, `ON SCHEDULE ${scheduleOf(original)}`, zone)
  }
}

/**
 * Gives events the status that they have in the source: replicated ones arrive disabled, and one-time events have run there.
 * None runs yet, as the scheduler is off until the cluster is opened.
 */
export async function copyEventStatus(source: Session, target: Session): Promise<void> {
  const enabled = new Set((await source.query(EVENTS)).filter(({ status }) => status === 'ENABLED').map(quotedName))
  for (const event of await target.query(EVENTS)) {
    const action = enabled.has(quotedName(event)) ? 'ENABLE' : 'DISABLE'
    if (event.status !== `${action}D`) await alterEvent(target, event, action)
  }
}

/** Gives replicated IAM users the target's internal password: each cluster has its own. */
export async function adoptTokenUsers(source: Session, target: Session): Promise<void> {
  const hash = await source.value(`SELECT HEX(authentication_string) FROM mysql.user
    WHERE user = ${literal(TOKEN_USER)} AND host = 'localhost'`)
  const authentication = await tokenAuthentication(target.query)
  if (hash === '' || authentication === undefined || authentication.endsWith(hash)) return
  const users = await target.query(
    `SELECT user, host FROM mysql.user WHERE HEX(authentication_string) = ${literal(hash)}`,
  )
  for (const { user, host } of users)
    await target.run(`ALTER USER ${accountText({ user: `${user}`, host: `${host}` })} ${authentication}`)
}

/** Copies the settings of `mysql.rds_set_configuration`. The service's tables are not replicated. */
export async function copyConfiguration(source: Session, target: Session): Promise<void> {
  for (const { name, value } of await source.query('SELECT name, value FROM mysql.rds_configuration'))
    await target.run(
      `UPDATE mysql.rds_configuration SET value = ${value ? Number(value) : 'NULL'} WHERE name = ${literal(`${name}`)}`,
    )
  await applyRetention(target.query)
}
