/** The one stream through which a processor reads the rows of its prepared transactions. */
import { message } from '../../engine/postgres/wire/messages.ts'
import type { BackendConnection } from './backend-connection.ts'
import { PUBLICATION } from './commit-schema.ts'
import type { PgoutputReader } from './pgoutput.ts'

const SLOT = 'dsql_commit'
const WAL_DATA = 'w'.charCodeAt(0)
const STATUS_UPDATE = 'r'.charCodeAt(0)
/** The type, two positions and the time precede the plugin's message. */
const MESSAGE_AT = 25
const STATUS_BYTES = 34
/** Confirmations let PostgreSQL remove WAL and dead rows of its catalog. */
const CONFIRM_MS = 1000

/** The start-up parameters of the stream's connection. */
export const STREAM_SETTINGS = { replication: 'database', wal_sender_timeout: '0' }

export interface DecodingStream {
  /** Makes the sender look for new WAL. It checks before it subscribes to flushes, so it can sleep through one, for 10 s. */
  wake(): void
  stop(): void
}

/** Starts the stream. Its slot is temporary: nothing that was prepared before is of use to a later process. */
export async function startDecoding(connection: BackendConnection, reader: PgoutputReader): Promise<DecodingStream> {
  await connection.query(`CREATE_REPLICATION_SLOT ${SLOT} TEMPORARY LOGICAL pgoutput (TWO_PHASE, SNAPSHOT 'nothing')`)
  const options = `proto_version '3', publication_names '${PUBLICATION}', two_phase 'on', messages 'on', origin 'none'`
  let [received, confirmed] = [0n, 0n]
  await connection.stream(`START_REPLICATION SLOT ${SLOT} LOGICAL 0/0 (${options})`, (data) => {
    // Data and keepalives both begin with a position in the WAL.
    const position = data.readBigUInt64BE(1)
    if (position > received) received = position
    if (data[0] === WAL_DATA) reader.push(data.subarray(MESSAGE_AT))
    // PostgreSQL asks for an answer when it shuts down, and waits for it.
    else if (data.at(-1) === 1) confirm()
  })
  function confirm(): void {
    const status = Buffer.alloc(STATUS_BYTES)
    status[0] = STATUS_UPDATE
    for (const at of [1, 9, 17]) status.writeBigUInt64BE(received, at)
    connection.send(message('d', status))
    confirmed = received
  }
  const timer = setInterval(() => received > confirmed && confirm(), CONFIRM_MS)
  return { wake: confirm, stop: () => clearInterval(timer) }
}
