/** One statement whose rows are passed on as they arrive. Rows can be longer than a packet. */

import { ConfinedSocket } from '../../../ipc/confined-socket.ts'
import { RowChunks } from '../../tables/row-chunks.ts'
import { socketFile } from '../files/socket-file.ts'
import { Connection } from '../sql/connection.ts'
import { ADMINISTRATOR } from '../sql/user-names.ts'
import { LoginReply } from '../wire/authentication.ts'
import { PacketReader } from '../wire/messages.ts'

/**
 * Runs statements in a session of their own.
 * @param convert gets each row, as the protocol has it
 */
export async function* streamRows(
  runFolder: string,
  statements: readonly [string, ...string[]],
  convert: (row: Buffer) => Buffer,
) {
  const socket = new ConfinedSocket().connect(socketFile(runFolder))
  const connection = new Connection(socket, new PacketReader({ joinsPackets: true }))
  const rows = new RowChunks(socket)
  const run = async (): Promise<void> => {
    await connection.exchange(new LoginReply(ADMINISTRATOR))
    for (const statement of statements) await connection.query(statement, (row) => void rows.push(convert(row)))
  }
  run().then(
    () => rows.end(),
    (error: Error) => rows.fail(error),
  )
  try {
    yield* rows
  } finally {
    socket.destroy()
  }
}
