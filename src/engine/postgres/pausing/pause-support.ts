/** PostgreSQL's part in pausing. Its clients speak first, so the gateway only has to hold their bytes. */

import type { Socket } from 'node:net'
import {
  OBSTACLES_MAX,
  OBSTACLES_MS_MAX,
  type PauseSupport,
  type Refusal,
  sessionText,
} from '../../interface/pause-support.ts'
import { REPLICATION_ROLE, SUPERUSER } from '../sql/role-names.ts'
import { withSession } from '../sql/session.ts'
import { readStartup } from '../wire/handshake.ts'
import { encodeErrorResponse } from '../wire/messages.ts'

/** `cannot_connect_now`, as from a server that is starting. */
const NOT_ACCEPTING = '57P03'

async function refuse(client: Socket, { message, certificate }: Refusal): Promise<void> {
  const { kind, socket } = await readStartup(client, () => certificate)
  // A CancelRequest has no response.
  if (kind === 'cancel') socket.end()
  else socket.end(encodeErrorResponse({ S: 'FATAL', V: 'FATAL', C: NOT_ACCEPTING, M: message }))
}

/** Own sessions use the Unix socket, and the senders of readers have a role of their own. */
const SESSIONS = `
  SELECT DISTINCT usename::text AS name, coalesce(host(client_addr), 'the local socket') AS address
  FROM pg_stat_activity
  WHERE backend_type IN ('client backend', 'walsender') AND usename NOT IN ('${SUPERUSER}', '${REPLICATION_ROLE}')
  ORDER BY 1, 2 LIMIT ${OBSTACLES_MAX}`

/** Readers use no slots. */
const REPLICATION = `
  SELECT 'replication slot' AS kind, slot_name::text AS name FROM pg_replication_slots
  UNION ALL SELECT 'subscription', subname::text FROM pg_subscription WHERE subenabled
  ORDER BY 1, 2 LIMIT ${OBSTACLES_MAX}`

export const POSTGRES_PAUSE_SUPPORT: PauseSupport = {
  refuse,
  findObstacles: (folder, port, role) =>
    withSession({ folder, port }, OBSTACLES_MS_MAX, async (query) => [
      ...(await query(SESSIONS)).map(({ name, address }) => sessionText(name, address)),
      ...(role === 'writer' ? await query(REPLICATION) : []).map(
        ({ kind, name }) => `the ${kind} ${JSON.stringify(name)}`,
      ),
    ]),
}
