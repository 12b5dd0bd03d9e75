import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { SendCommand } from '../../interface/wire-protocol.ts'
import { OK_PAYLOAD, packet, queryPacket, readCommand } from '../wire/messages.ts'
import { tokenHook } from './statement-hooks.ts'

it('passes on the results of statements that follow the creation of an IAM user', async () => {
  const tokens = { authentication: async () => "IDENTIFIED BY 'x'" }
  const hook = tokenHook(tokens, { hasBackslashEscapes: true })
  const command = queryPacket("CREATE USER a IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'; GRANT r TO a")
  const last = packet(2, OK_PAYLOAD)
  const send: SendCommand = async (sent, filter) => {
    assert.deepEqual([sent, filter], [queryPacket("CREATE USER a IDENTIFIED BY 'x'; GRANT r TO a"), undefined])
    return last
  }
  assert.deepEqual(await hook(readCommand(command, 0, command.length, 0))?.(command, send), last)
})
