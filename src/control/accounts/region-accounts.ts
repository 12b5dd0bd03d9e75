/**
 * The accounts of a region. The first one exists since the region was created. The operator adds member accounts, each with a root
 * user of its own. No account sees what another one has (`account-plane.ts`).
 */

import { ClusterPasswords } from '../../cluster/reconcile/cluster-passwords.ts'
import {
  accountDatabase,
  accountId,
  createAccessKey,
  newAccountId,
  recordedRegion,
} from '../../records/accounts/account.ts'
import {
  addMemberAccount,
  createMemberTable,
  findMember,
  type MemberAccount,
  memberAccounts,
  removeMemberAccount,
} from '../../records/accounts/member-accounts.ts'
import { deleteAccountRows } from '../../records/database/account-database.ts'
import type { Credential, CredentialProblem } from '../../services/iam/identity-service.ts'
import type { LogStore } from '../../services/logs/log-store.ts'
import { MetricHistory, type MetricHistoryOptions } from '../../services/metrics/metric-history.ts'
import { type SecurityOptions, SecurityServices } from '../../services/security-services.ts'
import { UserError } from '../../system/user-error.ts'
import type { RegionPlane } from '../interface/control-plane.ts'
import type { AccountServices, ServiceDefinition } from '../interface/service-definition.ts'
import type { ResourceCommandsOptions } from '../resources/cluster-commands.ts'
import { AccountPlane, type AccountRegion } from './account-plane.ts'
import { storePrincipalIds } from './principal-migration.ts'

/** Far more than an organization of AWS has at first. Each unknown access key is looked up in all accounts. */
export const MEMBERS_MAX = 100
/** The rule of AWS Organizations. */
const NAME = /^[\x20-\x7e]{1,50}$/

const plural = (kind: string, count: number): string =>
  count === 1 ? kind : `${kind}s`.replace(/([^aeiou])ys$/, '$1ies')

export interface RegionAccountsOptions
  extends ResourceCommandsOptions,
    Pick<SecurityOptions, 'rootKey' | 'externalKey'> {
  /** The control plane with the resources of all accounts. */
  readonly region: RegionPlane & AccountRegion
  readonly services: readonly ServiceDefinition[]
  /** Creates the log groups of a member account. */
  readonly newLogGroups: (member: string) => LogStore
  /** Locates the metrics of an account; undefined: they are in memory. */
  readonly metrics?: ((member: string | undefined) => MetricHistoryOptions) | undefined
}

export class RegionAccounts {
  readonly #options: RegionAccountsOptions
  /** The id of the first account. */
  readonly #first: string
  /** The key of the first account is undefined. */
  readonly #services = new Map<string | undefined, AccountServices>()

  constructor(options: RegionAccountsOptions) {
    this.#options = options
    const { database } = options.region
    // `region.account` is not known before the region was constructed.
    this.#first = accountId(database)
    createMemberTable(database)
    options.region.transaction(() => storePrincipalIds(database, recordedRegion(database), Date.now()))
  }

  get definitions(): readonly ServiceDefinition[] {
    return this.#options.services
  }

  members(): readonly MemberAccount[] {
    return memberAccounts(this.#options.region.database)
  }

  has(account: string): boolean {
    return account === this.#first || this.members().some(({ id }) => id === account)
  }

  // -------------------------------------------------------------- services

  /** @param member the id of a member account; undefined: the region's first account */
  of(member: string | undefined): AccountServices {
    const existing = this.#services.get(member)
    if (existing !== undefined) return existing
    const { region, store, rootKey, externalKey, newLogGroups } = this.#options
    const scope = { region: region.region, account: member ?? this.#first }
    const keysOf = (account: string) => this.find(account)?.security.keys
    const resume = (cluster: string) => region.resumeCluster(cluster, 'its master password is rotated')
    const passwords = new ClusterPasswords({ ...this.#options, scope: region, resume })
    const security = new SecurityServices({ scope, store, rootKey, externalKey, keysOf }, passwords)
    const logGroups = member === undefined ? region.logGroups : newLogGroups(member)
    const isOfRegion = (account: string) => this.has(account)
    const plane = new AccountPlane({ ...this.#options, member, security, logGroups, isOfRegion })
    logGroups.useKeys({ database: plane.database, cache: security.dataKeyCache })
    const services = { plane, security, logGroups, metrics: new MetricHistory(this.#options.metrics?.(member)) }
    this.#services.set(member, services)
    return services
  }

  /** @returns undefined if the region has no such account */
  find(account: string): AccountServices | undefined {
    if (account === this.#first) return this.of(undefined)
    return this.has(account) ? this.of(account) : undefined
  }

  /** Yields the services of all accounts, the first one first. */
  *all(): Generator<AccountServices> {
    yield this.of(undefined)
    for (const { id } of this.members()) yield this.of(id)
  }

  /** @returns whose access key it is, in any account @param token the session token of the request */
  credential(accessKey: string, token: string | undefined, nowMs: number): Credential | CredentialProblem {
    let problem: CredentialProblem = 'unknown'
    for (const { security } of this.all()) {
      const found = security.identities.credential(accessKey, token, nowMs)
      if (typeof found !== 'string') return found
      if (found === 'expired') problem = found
    }
    return problem
  }

  // -------------------------------------------------------------- changing

  /** Creates an account with an access key for its root user. @throws UserError */
  create(name: string, nowMs: number): MemberAccount {
    const { region } = this.#options
    if (!NAME.test(name) || name.trim() !== name || /^\d{12}$/.test(name))
      throw new UserError('an account name must have 1 to 50 printable ASCII characters, and must not look like an id')
    return region.transaction(() => {
      const members = this.members()
      if (findMember(members, name) !== undefined)
        throw new UserError(`account ${name} exists already: choose another name`)
      if (members.length >= MEMBERS_MAX)
        throw new UserError(`a region can have ${MEMBERS_MAX} accounts besides its first one`)
      let id = newAccountId()
      while (this.has(id)) id = newAccountId()
      const account = { id, name, createdMs: nowMs }
      addMemberAccount(region.database, account)
      createAccessKey(accountDatabase(region.database, id), nowMs)
      return account
    })
  }

  /**
   * Deletes an account. Its access keys are invalid at once. @param given id or name @throws UserError, also while it owns
   * resources
   */
  async delete(given: string): Promise<MemberAccount> {
    const { region } = this.#options
    const account = findMember(this.members(), given)
    if (given === this.#first)
      throw new UserError(`${given} is the first account of the region, which cannot be deleted`)
    if (account === undefined) throw new UserError(`there is no account ${given}: see borealis account list`)
    const { id } = account
    const services = this.of(id)
    const { keys } = services.security
    // The keys of AWS's services are destroyed with the account.
    region.database.exec('PRAGMA secure_delete = ON')
    region.transaction(() => {
      const owned = this.#owned(services)
      if (owned.length > 0)
        throw new UserError(`account ${account.name} still has ${owned.join(', ')}: delete them first`)
      removeMemberAccount(region.database, id)
      deleteAccountRows(services.plane.database)
    })
    this.#services.delete(id)
    keys.forgetDestroyed()
    await this.#close(services)
    services.logGroups.remove()
    services.metrics.remove()
    return account
  }

  /** @returns the number of resources of each kind: `2 clusters`, `1 secret` */
  #owned(account: AccountServices): string[] {
    return this.definitions
      .flatMap((service) => Object.entries(service.owned?.(account) ?? {}))
      .filter(([, count]) => count > 0)
      .map(([kind, count]) => `${count} ${plural(kind, count)}`)
  }

  async #close(account: AccountServices): Promise<void> {
    await Promise.all(this.definitions.map((service) => service.close?.(account)))
  }

  /** Resolves when nothing uses the database any more. */
  async stop(): Promise<void> {
    await Promise.all([...this.#services.values()].map((account) => this.#close(account)))
    for (const [member, { logGroups }] of this.#services) if (member !== undefined) logGroups.close()
    for (const { metrics } of this.#services.values()) metrics.close()
  }
}
