/** The messages of a login. As a server, we ask for a cleartext password; as a client, we rely on peer authentication. */
import { protocolViolation } from './errors.ts'
import { FieldReader, typeOf } from './fields.ts'
import { int32, message } from './messages.ts'

export const AUTHENTICATION_OK = message('R', int32(0))
export const PASSWORD_REQUEST = message('R', int32(3))

export const backendKeyData = (key: Buffer): Buffer => message('K', key)

/** Reads a PasswordMessage. @throws ProtocolError */
export function readPassword(response: Buffer): string {
  if (typeOf(response) !== 'p') throw protocolViolation(`expected password response, got message type ${response[0]}`)
  return new FieldReader(response).text()
}

/** Checks a response to the StartupMessage. @throws ProtocolError if it asks for credentials */
export function checkNeedsNoPassword(response: Buffer): void {
  if (typeOf(response) === 'R' && !response.equals(AUTHENTICATION_OK))
    throw protocolViolation('PostgreSQL asks for a password on its socket')
}
