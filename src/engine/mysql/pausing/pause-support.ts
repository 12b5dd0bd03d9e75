/** MySQL's part in pausing. */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { acceptTls } from '../../../ipc/tls.ts'
import {
  OBSTACLES_MAX,
  OBSTACLES_MS_MAX,
  type PauseSupport,
  type Refusal,
  sessionText,
} from '../../interface/pause-support.ts'
import { listClients, UNAUTHENTICATED } from '../sql/process-list.ts'
import { type Query, withSession } from '../sql/session.ts'
import { RETENTION_NAME } from '../surface/binary-log-retention.ts'
import { isTlsRequest } from '../wire/handshake.ts'
import { errorPayload, packet, readPacket } from '../wire/messages.ts'
import { MYSQL_GREETING } from './imitated-greeting.ts'

/** `ER_SERVER_SHUTDOWN`, with the SQLSTATE of a failed connection. */
const [NOT_ACCEPTING, STATE] = [1053, '08S01']

async function refuse(client: Socket, { message, isGreeted, certificate }: Refusal): Promise<void> {
  if (!isGreeted) return void client.end(packet(0, errorPayload(NOT_ACCEPTING, null, message)))
  let stream: Duplex = client
  let login = await readPacket(stream)
  if (isTlsRequest(login.payload)) {
    if (certificate === undefined) return void client.resetAndDestroy()
    stream = acceptTls(client, certificate)
    login = await readPacket(stream)
  }
  stream.end(packet(login.sequence + 1, errorPayload(NOT_ACCEPTING, STATE, message)))
}

/** The checks of load balancers never log in. */
async function findSessions(query: Query): Promise<string[]> {
  const sessions = (await listClients(query)).filter(({ user }) => user !== UNAUTHENTICATED)
  return [...new Set(sessions.map(({ user, host }) => sessionText(user, host)))].sort().slice(0, OBSTACLES_MAX)
}

async function findReplication(query: Query): Promise<string[]> {
  const receivers = await query('SHOW REPLICA STATUS')
  const [retention] = await query(`SELECT value FROM mysql.rds_configuration WHERE name = '${RETENTION_NAME}'`)
  return [
    ...(receivers.some((each) => each.Replica_IO_Running !== 'No') ? ['replication from an external source'] : []),
    ...(retention?.value ? [`the setting "${RETENTION_NAME}", for external replicas`] : []),
  ]
}

export const MYSQL_PAUSE_SUPPORT: PauseSupport = {
  greeting: MYSQL_GREETING,
  refuse,
  findObstacles: (runFolder, _port, role) =>
    withSession(runFolder, OBSTACLES_MS_MAX, async (query) => [
      ...(await findSessions(query)),
      ...(role === 'writer' ? await findReplication(query) : []),
    ]),
}
