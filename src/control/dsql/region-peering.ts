/**
 * The part of a region in DSQL clusters with two regions and a witness. A region changes only its own records, after it has asked the
 * others about theirs. Every step can be repeated, so the next control plane continues where this one has ended.
 */
import type { ClusterLoops } from '../../cluster/reconcile/cluster-loops.ts'
import { requireVolume } from '../../cluster/volumes/volume-requirement.ts'
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import { generatePassword } from '../../engine/logins/generated-password.ts'
import { counterpartIn, isFullPair, type RegionAccount } from '../../link/interface/paired-region.ts'
import type { Caller, RegionLinks } from '../../link/interface/region-links.ts'
import { memberAccounts } from '../../records/accounts/member-accounts.ts'
import { type ClusterRecord, type DsqlCluster, isDsql } from '../../records/clusters/cluster-records.ts'
import {
  type MultiRegion,
  type PeerCluster,
  peeringId,
  peeringOf,
  type Witness,
} from '../../records/clusters/dsql-peering.ts'
import { dsqlArnOf, ENGINE_MAJOR, NO_MASTER_USER } from '../../records/clusters/dsql-records.ts'
import { newCluster } from '../../records/clusters/new-records.ts'
import { refuse } from '../../records/control-plane-error.ts'
import { defaultClusterSettings } from '../../records/settings/defaults.ts'
import type { StorageKeys } from '../../services/keys/storage-keys.ts'
import { messageOf } from '../../system/user-error.ts'
import type { ResourceCommandsOptions } from '../resources/cluster-commands.ts'
import { JournalCopies, type JournalCopiesDependencies } from './journal-copies.ts'
import { peerProblem, planPeering } from './peering-plan.ts'
import { ADD_WITNESS, DESCRIBE_PEER, type PeerDescription } from './peering-requests.ts'

export interface RegionPeeringDependencies
  extends JournalCopiesDependencies,
    Pick<ResourceCommandsOptions, 'store' | 'hosts' | 'volumes' | 'databases'> {
  readonly links: RegionLinks
  readonly loops: Pick<ClusterLoops, 'wake'>
  readonly storageKeys: Pick<StorageKeys, 'generate'>
  /** Returns the commands of an account. */
  commandsOf(member: string | undefined): Promise<{ remove(cluster: DsqlCluster): unknown }>
}

const TICK_MS = 500
/** A witness only waits for the deletion of its peers. */
const WITNESS_EVERY_MS = 2000
/** Each costs a process and a volume. */
export const WITNESSES_MAX = 40

export class RegionPeering {
  readonly copies: JournalCopies
  readonly #dependencies: RegionPeeringDependencies
  /** The time of the next step by resource id; infinite during one. */
  readonly #nextStepMs = new Map<string, number>()
  readonly #waits = new Map<string, string | null>()
  #timer: NodeJS.Timeout | undefined

  constructor(dependencies: RegionPeeringDependencies) {
    this.#dependencies = dependencies
    this.copies = new JournalCopies(dependencies)
  }

  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref()
    this.#tick()
  }

  stop(): Promise<void> {
    clearInterval(this.#timer)
    this.#timer = undefined
    return this.copies.stop()
  }

  /** The condition that a cluster waits for; null if there is none. */
  waitOf({ resourceId }: ClusterRecord): string | null {
    return this.#waits.get(resourceId) ?? null
  }

  // -------------------------------------------------------------- checks of commands

  #nameOf(member: string | undefined): string | null {
    return memberAccounts(this.#dependencies.store.database).find(({ id }) => id === member)?.name ?? null
  }

  /** @returns the account that corresponds to one of this region @throws ControlPlaneError `InvalidValue` */
  #accountIn(name: string, member: string | undefined): RegionAccount {
    const { links, region } = this.#dependencies
    if (name === region)
      refuse('InvalidValue', `The two clusters and the witness need three Regions, and this is ${name}.`)
    const paired =
      links.regions().find((each) => each.name === name) ??
      refuse('InvalidValue', `${region} is not paired with the Region ${name}: see borealis region invite.`)
    const own = this.#nameOf(member)
    return (
      counterpartIn(paired.accounts, { name: own }) ??
      refuse('InvalidValue', `${name} has no account named ${own}: see borealis account create.`)
    )
  }

  /** @throws ControlPlaneError `InvalidValue` */
  checkWitness(witnessRegion: string, member: string | undefined): void {
    this.#accountIn(witnessRegion, member)
  }

  /**
   * Asks the region of a cluster whether that can become a peer.
   * @param identifier that of the cluster here; undefined while it is being created
   * @throws ControlPlaneError `InvalidValue`; LinkError
   */
  async checkPeer(
    arn: string,
    {
      identifier = '',
      witnessRegion,
      member,
    }: { identifier?: string; witnessRegion: string; member: string | undefined },
  ): Promise<NonNullable<MultiRegion['peer']>> {
    const [, region = '', peerIdentifier = ''] =
      /^arn:aws:dsql:([a-z0-9-]+):\d{12}:cluster\/([a-z0-9]{26})$/.exec(arn) ??
      refuse('InvalidValue', 'multiRegionProperties.clusters must contain ARNs of DSQL clusters.')
    if (region === witnessRegion) refuse('InvalidValue', `The peer cannot be in the witness Region, ${region}.`)
    const account = this.#accountIn(region, member).id
    if (!this.#dependencies.links.regions().some((each) => each.name === region && isFullPair(each)))
      refuse('InvalidValue', `The peer cannot be in ${region}: that pairing is limited to the role of a witness.`)
    if (arn !== dsqlArnOf({ region, account }, peerIdentifier))
      refuse('InvalidValue', `The peer must belong to the same account, whose id in ${region} is ${account}.`)
    const peer = { region, identifier: peerIdentifier, arn }
    const self = { region: this.#dependencies.region, identifier }
    const problem = peerProblem(self, witnessRegion, await this.#ask(peer, member))
    return problem === undefined ? peer : refuse('InvalidValue', `${arn} cannot be the peer, as ${problem}.`)
  }

  // -------------------------------------------------------------- requests of other regions

  describe(identifier: string, { member, region }: Caller): PeerDescription | null {
    const cluster = this.#dependencies.store.cluster(identifier)
    if (cluster?.dsql === undefined || cluster.account !== member || cluster.stage === 'deleting') return null
    const { witnessRegion = null, peer = null, isPeered = false, isLeaving = false } = cluster.dsql.multiRegion ?? {}
    if (!isFullPair(region) && witnessRegion !== region.name) return null
    return { witnessRegion, peer: peer && { region: peer.region, identifier: peer.identifier }, isPeered, isLeaving }
  }

  /** @throws ControlPlaneError, KeyError */
  async addWitness({ identifier, peer }: { identifier: string; peer: PeerCluster }, caller: Caller): Promise<null> {
    const { store, hosts, volumes, databases, storageKeys, loops, region } = this.#dependencies
    const { member } = caller
    if (peer.region === caller.region.name) refuse('InvalidValue', 'The two clusters are in the same Region.')
    this.#accountIn(peer.region, member)
    requireVolume(databases, 'Witnesses of DSQL clusters')
    const witnessOf: Witness = { ...peeringOf({ region: caller.region.name, identifier }, peer, region), member }
    // Users cannot choose a name with two hyphens in a row.
    const name = `witness--${peeringId(witnessOf)}`
    if (store.cluster(name) !== undefined) return null
    const storageKey = await storageKeys.generate(null)
    // The other peer may have asked meanwhile.
    if (store.cluster(name) !== undefined) return null
    if (store.clusters().filter((each) => each.witnessOf !== undefined).length >= WITNESSES_MAX)
      refuse('ClusterQuota', `${region} is the witness of ${WITNESSES_MAX} clusters.`)
    const engine = { engine: DEFAULT_ENGINE.name, engineVersion: DEFAULT_ENGINE.versions.select(ENGINE_MAJOR).name }
    const spec = {
      ...{ name, ...engine, storageKey, databaseName: null, zones: null, isTemporary: true as const },
      ...{ masterUser: NO_MASTER_USER, masterPassword: generatePassword() },
      settings: { ...defaultClusterSettings(engine, DEFAULT_ENGINE.defaultPort), backupRetentionDays: 0 },
    }
    const chosen = { volume: volumes.newId(), readerAddress: hosts.newAddress(store.addresses()) }
    store.putCluster({ ...newCluster(spec, null, chosen), wanted: 'stopped', witnessOf })
    loops.wake(name)
    return null
  }

  // -------------------------------------------------------------- the loop

  #tick(): void {
    const clusters = this.#dependencies.store.clusters()
    this.copies.update(clusters)
    for (const id of this.#nextStepMs.keys())
      if (!clusters.some(({ resourceId }) => resourceId === id))
        for (const map of [this.#nextStepMs, this.#waits]) map.delete(id)
    for (const cluster of clusters) {
      const { resourceId: id, witnessOf, stage } = cluster
      const isConcerned = stage !== 'deleting' && (witnessOf !== undefined || cluster.dsql?.multiRegion !== undefined)
      if (!isConcerned || performance.now() < (this.#nextStepMs.get(id) ?? 0)) continue
      this.#nextStepMs.set(id, Number.POSITIVE_INFINITY)
      void (witnessOf === undefined ? this.#stepCluster(id) : this.#stepWitness(id, witnessOf))
        .catch((error: unknown) => `another region (${messageOf(error)})`)
        .then((wait) => {
          this.#waits.set(id, wait)
          this.#nextStepMs.set(id, witnessOf === undefined ? 0 : performance.now() + WITNESS_EVERY_MS)
        })
    }
  }

  /** A region that is no longer paired, or has deleted the account, does not have the cluster. @throws LinkError */
  async #ask({ region, identifier }: PeerCluster, member: string | undefined): Promise<PeerDescription | null> {
    const { links } = this.#dependencies
    const accounts = links.regions().find(({ name }) => name === region)?.accounts ?? []
    if (counterpartIn(accounts, { name: this.#nameOf(member) }) === undefined) return null
    return links.request(region, DESCRIBE_PEER, identifier, { member })
  }

  /** @returns undefined after the control plane has stopped, and for a cluster that is being deleted */
  #find(id: string): ClusterRecord | undefined {
    const cluster = this.#timer === undefined ? undefined : this.#dependencies.store.clusterById(id)
    return cluster?.stage === 'deleting' ? undefined : cluster
  }

  #findPeered(id: string): { readonly cluster: DsqlCluster; readonly own: MultiRegion } | undefined {
    const cluster = this.#find(id)
    const own = cluster?.dsql?.multiRegion
    return cluster !== undefined && isDsql(cluster) && own !== undefined ? { cluster, own } : undefined
  }

  /** @returns what the cluster waits for */
  async #stepCluster(id: string): Promise<string | null> {
    const { store, links, loops, region, commandsOf } = this.#dependencies
    const found = this.#findPeered(id)
    if (found === undefined || (found.own.isPeered && !found.own.isLeaving)) return null
    const { peer, witnessRegion } = found.own
    if (peer === undefined) return 'a request that names its peer'
    const { name: identifier, account: member } = found.cluster
    const step = planPeering({ region, identifier }, found.own, await this.#ask(peer, member))
    if (step.do === 'wait') return step.for
    if (step.do === 'peer') await links.request(witnessRegion, ADD_WITNESS, { identifier, peer }, { member })
    const commands = await commandsOf(member)
    const { cluster, own } = this.#findPeered(id) ?? {}
    if (cluster === undefined || own === undefined) return null
    if (step.do === 'delete') commands.remove(cluster)
    else
      store.putCluster({
        ...cluster,
        wanted: 'running',
        dsql: { ...cluster.dsql, multiRegion: { ...own, isPeered: true } },
      })
    loops.wake(identifier)
    return null
  }

  /** A witness is deleted when both regions have said that their clusters are gone. */
  async #stepWitness(id: string, { peers, member }: Witness): Promise<null> {
    const { store, loops } = this.#dependencies
    for (const peer of peers) if ((await this.#ask(peer, member)) !== null) return null
    const witness = this.#find(id)
    if (witness === undefined) return null
    store.putCluster({ ...witness, stage: 'deleting' })
    loops.wake(witness.name)
    return null
  }
}
