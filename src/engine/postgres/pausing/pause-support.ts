/** PostgreSQL's part in pausing. Its clients speak first, so the gateway only has to hold their bytes. */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { readBytes } from '../../../ipc/frames.ts'
import { acceptTls } from '../../../ipc/tls.ts'
import {
  OBSTACLES_MAX,
  OBSTACLES_MS_MAX,
  type PauseSupport,
  type Refusal,
  sessionText,
} from '../../interface/pause-support.ts'
import { REPLICATION_ROLE, SUPERUSER } from '../sql/role-names.ts'
import { withSession } from '../sql/session.ts'

const SSL_REQUEST = 80_877_103
const GSS_REQUEST = 80_877_104
/** `MAX_STARTUP_PACKET_LENGTH` of the server. */
const STARTUP_BYTES_MAX = 10_000
/** `cannot_connect_now`, as from a server that is starting. */
const NOT_ACCEPTING = '57P03'

function errorResponse(message: string): Buffer {
  const bytes = Buffer.from(`E....SFATAL\0VFATAL\0C${NOT_ACCEPTING}\0M${message}\0\0`)
  bytes.writeUInt32BE(bytes.length - 1, 1)
  return bytes
}

/** @returns the protocol version or the code of a request */
async function readStartup(stream: Duplex): Promise<number> {
  const length = (await readBytes(stream, 4)).readUInt32BE()
  if (length < 8 || length > STARTUP_BYTES_MAX) throw new RangeError('the client sent no startup message')
  return (await readBytes(stream, length - 4)).readUInt32BE()
}

async function refuse(client: Socket, { message, certificate }: Refusal): Promise<void> {
  let stream: Duplex = client
  let code = await readStartup(stream)
  if (code === GSS_REQUEST) {
    client.write('N')
    code = await readStartup(stream)
  }
  if (code === SSL_REQUEST) {
    // Clients take any other answer for a wrong configuration, and give up.
    if (certificate === undefined) return void client.resetAndDestroy()
    client.write('S')
    stream = acceptTls(client, certificate)
    await readStartup(stream)
  }
  stream.end(errorResponse(message))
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
