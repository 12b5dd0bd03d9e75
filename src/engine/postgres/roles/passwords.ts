/** Computes the SCRAM verifier that PostgreSQL stores instead of a password. */
import { createHash, createHmac, pbkdf2Sync, randomBytes } from 'node:crypto'
import { EngineError } from '../../interface/engine-error.ts'

/** PostgreSQL's own default (`scram_iterations`). */
const ITERATIONS = 4096
const SALT_BYTES = 16

const hmac = (key: Uint8Array, text: string): Buffer => createHmac('sha256', key).update(text).digest()

/**
 * The format of RFC 5803, which PostgreSQL also accepts in `PASSWORD '...'`. So the password itself is never in a statement or a
 * log. Only ASCII is possible, as in RDS, because other text would have to be normalised first (RFC 4013).
 */
export function scramVerifier(password: string, salt: Uint8Array = randomBytes(SALT_BYTES)): string {
  if (!/^[\x20-\x7e]+$/.test(password)) {
    throw new EngineError('BadParameter', 'the password must only contain printable ASCII characters')
  }
  const salted = pbkdf2Sync(password, salt, ITERATIONS, 32, 'sha256')
  const storedKey = createHash('sha256').update(hmac(salted, 'Client Key')).digest('base64')
  const serverKey = hmac(salted, 'Server Key').toString('base64')
  return `SCRAM-SHA-256$${ITERATIONS}:${Buffer.from(salt).toString('base64')}$${storedKey}:${serverKey}`
}
