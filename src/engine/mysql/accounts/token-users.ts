/**
 * Accounts that log in with tokens of IAM. Their password is that of a locked account, with the same hash: only the proxy of the cluster
 * knows it, and uses it after it has verified a token. An account that gets another password has another hash, and so is an ordinary one.
 */
import { createHash } from 'node:crypto'
import { identifier, literal } from '../sql/quoting.ts'
import type { Query } from '../sql/session.ts'
import { TOKEN_USER } from '../sql/user-names.ts'

const AUTHENTICATION = 'caching_sha2_password'
const ACCOUNT = `${TOKEN_USER}@localhost`

const HASH = `SELECT HEX(authentication_string) AS hash FROM mysql.user WHERE user = ${literal(TOKEN_USER)} AND host = 'localhost'`

/** Returns the clause that `IDENTIFIED` needs for such an account. @returns undefined while the cluster has none */
export async function tokenAuthentication(query: Query): Promise<string | undefined> {
  const [{ hash = null } = {}] = await query(HASH)
  return hash ? `IDENTIFIED WITH ${AUTHENTICATION} AS 0x${hash}` : undefined
}

/** @returns names of users; accounts with other hosts may have passwords */
export async function tokenUsers(query: Query): Promise<ReadonlySet<string>> {
  const rows = await query(`SELECT DISTINCT user FROM mysql.user
    WHERE user <> ${literal(TOKEN_USER)} AND HEX(authentication_string) = (${HASH})`)
  return new Set(rows.map(({ user }) => user ?? ''))
}

/** Sets up the accounts for tokens on a writer. In data of another cluster, all accounts get the password of this one. */
export async function ensureTokenUsers(query: Query, password: string): Promise<void> {
  const stamp = createHash('sha256').update(password).digest('hex')
  const [found] = await query(`SELECT attribute->>'$.stamp' AS stamp FROM information_schema.user_attributes
    WHERE user = ${literal(TOKEN_USER)} AND host = 'localhost'`)
  if (found?.stamp === stamp) return
  const [{ hash = '' } = {}] = await query(HASH)
  const accounts = await query(
    `SELECT user, host FROM mysql.user WHERE user <> ${literal(TOKEN_USER)} AND HEX(authentication_string) = ${literal(hash ?? '')} AND ${literal(hash ?? '')} <> ''`,
  )
  await query(`ALTER USER ${ACCOUNT} IDENTIFIED WITH ${AUTHENTICATION} BY ${literal(password)} PASSWORD EXPIRE NEVER`)
  const authentication = await tokenAuthentication(query)
  for (const { user, host } of accounts)
    await query(`ALTER USER ${identifier(user ?? '')}@${identifier(host ?? '')} ${authentication}`)
  // Last, so that it is repeated if it was interrupted.
  await query(`ALTER USER ${ACCOUNT} ATTRIBUTE ${literal(JSON.stringify({ stamp }))}`)
}
