/** Adapts statements about roles, such as those of `pg_dumpall`, to the master user. Pure. */
import { MIGRATION_LOGINS } from '../../../../interface/client-access.ts'
import { identifier } from '../../../sql/quoting.ts'
import { isServiceRole, MASTER_GROUP } from '../../../sql/role-names.ts'
import { type Action, deferred, optional, type Rule, type RuleContext, UNDEFINED } from './actions.ts'
import { fromBytes, type Statement, textOf, valueAt } from './statement.ts'

export const isReservedRole = (name: string): boolean => isServiceRole(name) || name.startsWith(MIGRATION_LOGINS)

/** Whether the master user takes the place of a role as an owner or a grantor. */
export const isReplacedByMaster = (name: string): boolean =>
  isReservedRole(name) && name !== MASTER_GROUP && !name.startsWith('pg_')

/** Only a superuser may name these, even to deny them. */
const SUPERUSER_ATTRIBUTE = /^(?:no)?(?:superuser|replication|bypassrls)$/i
const BEFORE_NAME = /^(?:role|group|admin|user|to|,)$/i

const isMaster = (name: string, { master }: RuleContext): boolean =>
  [master, 'current_user', 'current_role', 'session_user'].includes(name)

/** Returns the nearest that Aurora has to a role's attributes. */
export function substitutesFor(name: string, attributes: readonly string[]): readonly Action[] {
  const role = identifier(name)
  const shown = fromBytes(role)
  const actions: Action[] = []
  if (attributes.includes('superuser'))
    actions.push(
      { is: 'run', sql: `ALTER ROLE ${role} CREATEDB CREATEROLE` },
      // Its views and functions use tables on which it has no grants.
      optional(`GRANT pg_read_all_data, pg_write_all_data TO ${role}`),
      deferred('cluster', `GRANT ${MASTER_GROUP} TO ${role}`),
      { is: 'note', text: `the superuser ${shown} becomes a member of ${MASTER_GROUP}` },
    )
  if (attributes.includes('replication')) actions.push(deferred('cluster', `GRANT rds_replication TO ${role}`))
  if (attributes.includes('bypassrls'))
    actions.push({
      is: 'note',
      text: `the role ${shown} loses BYPASSRLS`,
      remedy: 'give it policies with USING (true)',
    })
  return actions
}

function defineRole(statement: Statement, context: RuleContext): readonly Action[] {
  const name = valueAt(statement, 2)
  if (isReservedRole(name)) return []
  if (isMaster(name, context))
    return [
      { is: 'note', text: `the role ${identifier(context.master)} is the master user, with the cluster's password` },
    ]
  const options = statement.tokens.slice(3).map(({ source }) => source)
  const isRemoved = (word: string, i: number): boolean =>
    SUPERUSER_ATTRIBUTE.test(word) && !BEFORE_NAME.test(options[i - 1] ?? '')
  const sql = [textOf(statement, 0, 3), ...options.filter((word, i) => !isRemoved(word, i))].join(' ')
  const attributes = options.filter(isRemoved).map((each) => each.toLowerCase())
  const definition: Action = statement.shape.startsWith('create') ? { is: 'createRole', name, sql } : { is: 'run', sql }
  return [definition, ...substitutesFor(name, attributes)]
}

function grantRole(statement: Statement, context: RuleContext): readonly Action[] {
  const role = valueAt(statement, 1)
  const member = valueAt(statement, 3)
  if (isReservedRole(member) && (isReservedRole(role) || member !== MASTER_GROUP)) return []
  if (isMaster(member, context)) {
    if (role === 'rds_iam') return [{ is: 'note', text: 'the master user logs in with a password, and not with IAM' }]
    // It is a member of all imported roles already.
    return /^(?:pg_|rds_replication$)/.test(role) ? [deferred('cluster', textOf(statement, 0, 4))] : []
  }
  if (role === context.master) return [{ is: 'joinMaster', member }]
  const sql = / granted by \S+$/.test(statement.shape) ? textOf(statement, 0, -3) : statement.sql
  // The instance gives REPLICATION to members of these roles, and up to 15, only a superuser can then alter them.
  return [role.startsWith('rds') ? deferred('cluster', sql) : optional(sql)]
}

const unlessReserved =
  (index: number): Rule[1] =>
  (statement) =>
    isReservedRole(valueAt(statement, index)) ? [] : [optional(statement.sql)]

function dropRole(statement: Statement, context: RuleContext): readonly Action[] {
  const name = valueAt(statement, -1)
  return isReservedRole(name) || isMaster(name, context) ? [] : [{ is: 'run', sql: statement.sql, harmless: UNDEFINED }]
}

export const ROLE_RULES: readonly Rule[] = [
  [/^alter (?:role|user) \S+ (?:in database \S+ )?(?:re)?set /, unlessReserved(2)],
  [/^(?:create|alter) (?:role|user(?! mapping (?:for|if) )) /, defineRole],
  [/^drop (?:role|user) (?:if exists )?\S+$/, dropRole],
  [/^grant \S+ to \S+(?: with | granted by |$)/, grantRole],
  [/^comment on role /, unlessReserved(3)],
  [/^grant set on parameter .* to rds_superuser\b/, () => []],
]

/** Returns a role's name, and whether it bypasses row security; undefined unless the statement says so. */
export function declaredBypass(statement: Statement): readonly [string, boolean] | undefined {
  if (
    !/^(?:create|alter) (?:role|user) \S+ (?!set |in database ).*\b(?:no)?(?:superuser|bypassrls)\b/.test(
      statement.shape,
    )
  )
    return undefined
  return [fromBytes(valueAt(statement, 2)), /^\S+ \S+ \S+ .*\b(?:superuser|bypassrls)\b/.test(statement.shape)]
}
