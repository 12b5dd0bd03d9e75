/**
 * Temporary credentials. Everything about a session is in its token, which only this region can read and create, so sessions need
 * no records.
 */

import { createHmac, randomBytes } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { newAccessKey } from '../../records/accounts/account.ts'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { openSecret, sealSecret } from '../../records/sealing/secret-texts.ts'
import { KEY_BYTES, seal, unseal } from '../../system/crypto/sealing.ts'

export interface Session {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly of: 'root' | 'user' | 'role'
  /** The name of the user or role. */
  readonly name: string
  /** A later user or role with the same name has another one. */
  readonly id: string
  /** The name of a role's session, chosen by the caller. */
  readonly sessionName?: string
  readonly issuedMs: number
  readonly expiresMs: number
  /** JSON; undefined: the session can do what its role or user can. */
  readonly policies?: readonly string[]
  readonly tags?: Readonly<Record<string, string>>
}

const CONTEXT = Buffer.from('borealis session')
/** More than any session with the largest policies. */
const TOKEN_CHARS_MAX = 65_536

/** Versions that did not encrypt it have stored the key itself. */
const parseStored = (database: AccountDatabase, stored: Uint8Array): Buffer =>
  stored.length === KEY_BYTES
    ? Buffer.from(stored)
    : Buffer.from(openSecret(database.connection, Buffer.from(stored).toString(), 'session key'), 'base64')

const formatStored = (database: AccountDatabase, key: Buffer): Buffer => {
  const text = key.toString('base64')
  const sealed = sealSecret(database.connection, text, 'session key')
  return sealed === text ? key : Buffer.from(sealed)
}

const storedKey = (database: AccountDatabase): Uint8Array | undefined =>
  database.get('SELECT key FROM iam_session_key WHERE account = :account')?.key as Uint8Array | undefined

/** Created once for each account. @throws KeyError `KeyUnavailableException` while secrets are locked */
function sessionKey(database: AccountDatabase): Uint8Array {
  const stored = storedKey(database)
  if (stored !== undefined) return parseStored(database, stored)
  const key = randomBytes(KEY_BYTES)
  database.run('INSERT INTO iam_session_key VALUES (:account, ?)', formatStored(database, key))
  return key
}

/** Encrypts the key that an earlier version has stored. */
export function sealSessionKey(database: AccountDatabase): void {
  const stored = storedKey(database)
  if (stored === undefined) return
  const sealed = formatStored(database, parseStored(database, stored))
  database.run('UPDATE iam_session_key SET key = ? WHERE account = :account', sealed)
}

/** A password that is always the same in a region. @throws KeyError as above */
export const regionPassword = (database: AccountDatabase, purpose: string): string =>
  createHmac('sha256', sessionKey(database)).update(`borealis password: ${purpose}`).digest('hex')

export function createSession(
  database: AccountDatabase,
  spec: Omit<Session, 'accessKeyId' | 'secretAccessKey'>,
): { readonly session: Session; readonly token: string } {
  const { id: accessKeyId, secret: secretAccessKey } = newAccessKey('ASIA')
  const session = { ...spec, accessKeyId, secretAccessKey }
  const text = deflateRawSync(JSON.stringify(session))
  return { session, token: seal(sessionKey(database), text, CONTEXT).toString('base64') }
}

/** @returns undefined for a token that this region has not created */
export function readSession(database: AccountDatabase, token: string): Session | undefined {
  if (token.length > TOKEN_CHARS_MAX) return undefined
  const text = unseal(sessionKey(database), Buffer.from(token, 'base64'), CONTEXT)
  return text && (JSON.parse(inflateRawSync(text).toString()) as Session)
}
