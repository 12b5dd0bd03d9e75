/** Terminates the sessions that began before the access of clients was restricted, or before a promotion. */
import { setTimeout as pause } from 'node:timers/promises'
import { childrenOf, signal, titleOf } from '../../../system/process/processes.ts'
import { MIGRATION_LOGINS } from '../../interface/client-access.ts'
import { POOL_ROLE, REPLICATION_ROLE } from '../sql/role-names.ts'
import type { Query } from '../sql/session.ts'

const POLL_MS = 5
/** The time in which a connection can show that it belongs to the service. */
const LOGIN_MS_MAX = 250

/** Includes jobs of pg_cron and pg_partman, and sessions whose role was dropped. */
const SESSIONS = `
SELECT pid, CASE WHEN rolsuper OR rolname IN ('${REPLICATION_ROLE}', '${POOL_ROLE}') OR backend_type LIKE 'logical replication%'
    OR EXISTS (SELECT FROM pg_auth_members WHERE member = usesysid AND roleid = to_regrole('${MIGRATION_LOGINS}'))
  THEN false ELSE pg_terminate_backend(pid) END AS terminated
FROM pg_stat_activity LEFT JOIN pg_roles ON oid = usesysid WHERE usesysid IS NOT NULL AND pid = ANY ($1)`

/** A process gets its title after the startup packet. That of a TCP connection has `address(port)`. */
const mayBeClient = (title: string): boolean => title !== '' && (!title.includes('postgres: ') || /\(\d+\)/.test(title))

/**
 * Resolves when they have exited. A connection that is still logging in has the earlier `pg_hba.conf`, and no role in
 * `pg_stat_activity`, so it is found among the postmaster's children.
 * @param query of a session that began after the postmaster was told to reload
 */
export async function terminateClients(query: Query, postmaster: number): Promise<void> {
  const lateMs = performance.now() + LOGIN_MS_MAX
  let remaining = childrenOf(postmaster)
  for (; remaining.length > 0; await pause(POLL_MS)) {
    const sessions = new Map((await query(SESSIONS, [remaining])).map((row) => [row.pid, row.terminated === true]))
    const children = new Set(childrenOf(postmaster))
    remaining = remaining.filter((pid) => children.has(pid) && (sessions.get(pid) ?? mayBeClient(titleOf(pid))))
    if (performance.now() > lateMs) for (const pid of remaining) signal(pid, 'SIGTERM')
  }
}

/**
 * Tells the sessions of clients to exit, while the postmaster is suspended. None of them begins another transaction afterwards. It does
 * not wait, as the leader of a parallel query cannot exit without the postmaster.
 */
export async function signalClients(query: Query, postmaster: number): Promise<void> {
  const children = childrenOf(postmaster)
  const loggedIn = new Set((await query(SESSIONS, [children])).map(({ pid }) => pid))
  for (const pid of children) if (!loggedIn.has(pid) && mayBeClient(titleOf(pid))) signal(pid, 'SIGTERM')
}
