/** Gives the policies and grants of earlier versions the unique ids of the users and roles that they name. */

import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { recordEvent } from '../../records/events/event-log.ts'
import { identities, putIdentity } from '../../services/iam/identity-records.ts'
import { needsId, type PrincipalIds, principalsOf } from '../../services/iam/named-principals.ts'
import { PolicyError, type PolicyType, parsePolicy } from '../../services/iam/policy-document.ts'
import { PrincipalDirectory } from '../../services/iam/principal-directory.ts'
import { grants, keyRecords, putGrant, putKey } from '../../services/keys/key-records.ts'
import { putSecret, secretRecords } from '../../services/secrets/secret-records.ts'

/** A policy or a grant. */
interface Holder {
  /** `policy of key 1234abcd-...` */
  readonly what: string
  /** The resource that it belongs to. */
  readonly name: string
  readonly arn: string
  readonly principals: readonly string[]
  readonly ids: PrincipalIds | undefined
  save(ids: PrincipalIds): void
}

/** A policy that cannot be parsed allows nothing, and must not prevent the start. */
function namedIn(document: string, type: PolicyType): readonly string[] {
  try {
    return principalsOf(parsePolicy(document, type))
  } catch (error) {
    if (error instanceof PolicyError) return []
    throw error
  }
}

function* holdersOf(tables: AccountDatabase, region: string, account: string): Generator<Holder> {
  const ofKey = (id: string) => ({ name: id, arn: `arn:aws:kms:${region}:${account}:key/${id}` })
  for (const key of keyRecords(tables))
    yield {
      ...{ what: `policy of key ${key.id}`, ...ofKey(key.id) },
      ...{ principals: namedIn(key.policy, 'resource'), ids: key.principalIds },
      save: (principalIds) => putKey(tables, { ...key, principalIds }),
    }
  for (const grant of grants(tables))
    yield {
      ...{ what: `grant ${grant.id} of key ${grant.key}`, ...ofKey(grant.key) },
      ...{ principals: [grant.grantee, grant.retiring ?? []].flat(), ids: grant.principalIds },
      save: (principalIds) => putGrant(tables, { ...grant, principalIds }),
    }
  for (const secret of secretRecords(tables))
    if (secret.policy !== undefined)
      yield {
        ...{ what: `policy of secret ${secret.name}`, name: secret.name, arn: secret.arn },
        ...{ principals: namedIn(secret.policy, 'resource'), ids: secret.principalIds },
        save: (principalIds) => putSecret(tables, { ...secret, principalIds }),
      }
  for (const record of identities(tables, 'role')) {
    const { name, path, role } = record
    if (role !== undefined)
      yield {
        ...{ what: `trust policy of role ${name}`, name, arn: `arn:aws:iam::${account}:role${path}${name}` },
        ...{ principals: namedIn(role.trust, 'trust'), ids: role.principalIds },
        save: (principalIds) => putIdentity(tables, { ...record, role: { ...role, principalIds } }),
      }
  }
}

/**
 * Call this in a transaction at each start, before the API is served. Principals that were looked up once are not looked up again:
 * one that was missing stays without rights when a user of its name is created.
 */
export function storePrincipalIds(database: DatabaseSync, region: string, nowMs: number): void {
  const directory = new PrincipalDirectory({ connection: database })
  for (const [account, tables] of directory.accounts)
    for (const { what, name, arn, principals, ids = {}, save } of holdersOf(tables, region, account)) {
      const added = [...new Set(principals)]
        .filter((value) => needsId(value) && !Object.hasOwn(ids, value))
        .map((value) => [value, directory.idOf(value) ?? null] as const)
      if (added.length === 0) continue
      save({ ...ids, ...Object.fromEntries(added) })
      const missing = added.flatMap(([value, id]) => (id === null ? [JSON.stringify(value)] : []))
      if (missing.length > 0)
        recordEvent(
          tables,
          nowMs,
          'principalsMissing',
          { name: name.toLowerCase(), arn },
          { what, principals: missing.join(', ') },
        )
    }
}
