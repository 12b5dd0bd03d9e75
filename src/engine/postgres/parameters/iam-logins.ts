/**
 * Logins with tokens of IAM instead of passwords: PostgreSQL asks the region, over LDAP with TLS, whether a token is valid. This concerns
 * the members of `rds_iam`. Their names are in `pg_hba.conf`, because `+rds_iam` there would also mean the master user, which only
 * has the admin option of the role.
 */
import { LOGIN_ANSWER_SECONDS_MAX, LOGIN_SERVER_HOST } from '../../logins/login-server-address.ts'

/** The setting by which an instance learns where tokens are verified: the port of the server, and the cluster's resource id. */
export const IAM_LOGIN_SERVER = 'borealis.iam_login_server'

export interface IamLogins {
  readonly port: number
  readonly cluster: string
  /** undefined: not known yet. */
  readonly users: readonly string[] | undefined
  /** The members before the start, which count until `users` is known. */
  readonly formerUsers?: readonly string[]
}

/** @returns undefined if users cannot log in with IAM */
export function iamLogins(
  { [IAM_LOGIN_SERVER]: setting }: Readonly<Record<string, string>>,
  users: readonly string[] | undefined,
  formerUsers: readonly string[] = [],
): IamLogins | undefined {
  const [port = '', cluster = ''] = setting?.split(' ') ?? []
  return cluster === '' ? undefined : { port: Number(port), cluster, users, formerUsers }
}

/**
 * Variables for the engine. `pg_hba.conf` has no options for the verification of a server: OpenLDAP's library takes them from the
 * host's `ldap.conf`, which these override (ldap.conf(5)). Each session reads the authorities anew.
 */
export const ldapEnvironment = (authorityFile: string): Readonly<Record<string, string>> => ({
  LDAPTLS_REQCERT: 'demand',
  LDAPTLS_REQSAN: 'demand',
  LDAPTLS_CACERT: authorityFile,
  LDAPTLS_CACERTDIR: '',
  // It applies to answers, not to the handshake. So connections use StartTLS: `ldaps` would wait for ever for a frozen region.
  LDAPTIMEOUT: `${LOGIN_ANSWER_SECONDS_MAX}`,
})

/** Whether `pg_hba.conf` can contain a name: a line break ends the entry, and a slash at the start means a regular expression. */
const canBeListed = (name: string): boolean => !/^\/|[\r\n]/.test(name)

const hbaName = (name: string): string => `"${name.replaceAll('"', '""')}"`

/** The lines of pg_hba.conf, before those for passwords. */
export function iamLoginLines({ port, cluster, users, formerUsers = [] }: IamLogins): string[] {
  const server = `ldap ldaptls=1 ldapserver=${LOGIN_SERVER_HOST} ldapport=${port} ldapsuffix=" ${cluster}"`
  const only = (who: string): string[] => [`hostssl all ${who} all ${server}`, `host all ${who} all reject`]
  // Until the members are known, passwords of possible members are not accepted either.
  const others = users === undefined ? ['hostssl all +rds_superuser all md5', ...only('+rds_iam')] : []
  return [...(users ?? formerUsers).filter(canBeListed).flatMap((name) => only(hbaName(name))), ...others]
}
