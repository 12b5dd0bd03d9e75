/** The database logins in secrets. */
import { type VersionRecord, versionsOf } from '../../services/secrets/secret-records.ts'
import { CURRENT, PENDING } from '../../services/secrets/secret-service.ts'
import { withoutByteOrderMark } from '../../system/text/user-text.ts'
import { UserError } from '../../system/user-error.ts'
import type { AccessContext } from '../calls/authorization.ts'
import type { DatabaseLogin } from '../calls/database-access.ts'
import { authorizeSecretKey, secretNamed } from './requests/secrets-call.ts'

/** Ten times the longest master password. With it, the 200 secrets of a proxy fit into one message to its pool. */
const CHARS_MAX = 1024

const isUsable = (value: unknown): value is string => typeof value === 'string' && value !== '' && !value.includes('\0')

/** @returns undefined unless the text is a JSON object with `username` and `password` */
export function parseLogin(text: string): DatabaseLogin | undefined {
  try {
    const { username: user, password } = JSON.parse(withoutByteOrderMark(text))
    return isUsable(user) && isUsable(password) ? { user, password } : undefined
  } catch {
    return undefined
  }
}

/**
 * Reads a login for a DB proxy, with the rights that `GetSecretValue` needs.
 * Does not wait for a running rotation, during which the server may have the pending password.
 * @throws ApiError `AccessDenied`; SecretError; UserError if the secret has no login
 */
export async function readSecretLogin(
  context: AccessContext,
  id: string,
): Promise<{ readonly user: string; readonly passwords: readonly string[] }> {
  const { secrets } = context.plane.security
  const call = { secrets, context, operation: 'GetSecretValue' }
  const authorized = (stage: string) => secretNamed(call, id, { 'secretsmanager:VersionStage': stage })
  const read = async (version: VersionRecord, stage: string) => {
    authorized(stage)
    await authorizeSecretKey(call, version, 'Decrypt')
    const login = parseLogin((await secrets.read(version)).toString())
    if (login !== undefined && login.user.length <= CHARS_MAX && login.password.length <= CHARS_MAX) return login
    throw new UserError(
      `it must be a JSON object with "username" and "password", each of at most ${CHARS_MAX} characters`,
    )
  }
  const secret = authorized(CURRENT)
  const pending = versionsOf(secrets.database, secret.arn).find(({ stages }) => stages.includes(PENDING))
  const { user, password } = await read(secrets.version(secret, { stage: CURRENT }), CURRENT)
  const next = pending && (await read(pending, PENDING).catch(() => undefined))
  return { user, passwords: next?.user === user && next.password !== password ? [password, next.password] : [password] }
}
