/** The errors with which logins are refused, in PostgreSQL's words where it has them. */
import { PoolError } from '../../../interface/pool-protocol.ts'
import { BackendError } from '../../wire/errors.ts'

export const INVALID_AUTHORIZATION = '28000'
export const INVALID_PASSWORD = '28P01'
export const INSUFFICIENT_PRIVILEGE = '42501'
export const TOO_MANY_CONNECTIONS = '53300'
export const CANNOT_CONNECT_NOW = '57P03'

export const fatal = (code: string, message: string): BackendError =>
  new BackendError({ S: 'FATAL', V: 'FATAL', C: code, M: message })

export const wrongPassword = (user: string): BackendError =>
  fatal(INVALID_PASSWORD, `password authentication failed for user "${user}"`)

export const needsIamRole = (user: string): BackendError =>
  fatal(
    INVALID_AUTHORIZATION,
    `user "${user}" cannot log in with an IAM token: enable IAM database authentication, and grant rds_iam to the user`,
  )

/** The instance is in another region, or has no IAM authentication. This says nothing about the user. */
export class TokensNotAccepted extends BackendError {
  constructor(instance: string) {
    super(fatal(INVALID_AUTHORIZATION, `instance ${instance} accepts no IAM tokens of this region`).fields)
  }
}

/** Marks the failure of a server connection as one that no retry can help. */
export const permanent = (cause: BackendError): PoolError => new PoolError('LoginRefused', cause.message, { cause })

/** The reasons for which a server refuses a user that it has authenticated. */
export const OBSTACLES = {
  noLogin: (user) => fatal(INVALID_AUTHORIZATION, `role "${user}" is not permitted to log in`),
  roleLimit: (user) => fatal(TOO_MANY_CONNECTIONS, `too many connections for role "${user}"`),
  noDatabase: (_, database) => fatal('3D000', `database "${database}" does not exist`),
  closedDatabase: (_, database) => fatal('55000', `database "${database}" is not currently accepting connections`),
  noPrivilege: (_, database) => fatal(INSUFFICIENT_PRIVILEGE, `permission denied for database "${database}"`),
  databaseLimit: (_, database) => fatal(TOO_MANY_CONNECTIONS, `too many connections for database "${database}"`),
} satisfies Record<string, (user: string, database: string) => BackendError>
