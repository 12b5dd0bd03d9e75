/**
 * The users and roles that a policy of a resource or a grant names. Their unique ids are stored with it, so that a new user does not
 * get the rights of a deleted one with the same name, and a renamed one keeps its own. Pure.
 */
import type { Policy, Statement } from './policy-document.ts'

/**
 * Unique ids by the texts in a policy; for a session `ROLE_ID:SESSION_NAME`. null: the principal did not exist when the policy of an
 * earlier version got its ids.
 */
export type PrincipalIds = Readonly<Record<string, string | null>>

/** @returns the account that a principal such as `arn:aws:iam::111122223333:root` names as a whole */
export function accountIn(value: string): string | undefined {
  const [, bare, ofRoot] = /^(?:(\d{12})|arn:aws:iam::(\d{12}):root)$/.exec(value) ?? []
  return bare ?? ofRoot
}

/** Whether a principal needs an id. `*` and accounts do not: an account's number is one. */
export const needsId = (value: string): boolean => value !== '*' && accountIn(value) === undefined

export const principalsOf = ({ statements }: Policy): readonly string[] => [
  ...new Set(statements.flatMap(({ principals }) => principals?.values ?? [])),
]

/** @returns the text by which a caller is recognised; undefined: the principal has no id, and is no caller */
export function storedPrincipal(value: string, ids: PrincipalIds = {}): string | undefined {
  if (!needsId(value)) return value
  return Object.hasOwn(ids, value) ? (ids[value] ?? undefined) : undefined
}

function statementWithIds(statement: Statement, ids: PrincipalIds | undefined): Statement {
  const { effect, principals } = statement
  if (principals === null) return statement
  // A name without an id never adds rights, but it still takes them away.
  const restricts = (effect === 'Deny') !== principals.isInverted
  const values = principals.values.flatMap((value) => storedPrincipal(value, ids) ?? (restricts ? value : []))
  return { ...statement, principals: { ...principals, values } }
}

/** Returns the policy that decides requests. */
export const withIds = (policy: Policy, ids: PrincipalIds | undefined): Policy => ({
  ...policy,
  statements: policy.statements.map((each) => statementWithIds(each, ids)),
})

type Principals = '*' | { AWS?: unknown } | undefined

/** @param document a valid policy @returns the same text if no principal changes */
export function replacePrincipals(document: string, replace: (value: string) => string): string {
  const parsed = JSON.parse(document) as { Statement: { Principal: Principals; NotPrincipal: Principals } | [] }
  const before = JSON.stringify(parsed)
  const replaced = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(replaced) : typeof value === 'string' ? replace(value) : value
  for (const { Principal, NotPrincipal } of [parsed.Statement].flat())
    for (const each of [Principal, NotPrincipal])
      if (typeof each === 'object' && each !== null) each.AWS = replaced(each.AWS)
  const after = JSON.stringify(parsed)
  return after === before ? document : after
}
