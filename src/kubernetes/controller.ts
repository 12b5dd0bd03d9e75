/**
 * The controller of a release. It runs beside the control plane, in the active manager, and nothing there waits for it: while
 * Kubernetes' API is down, only new Services, Secrets and hosts are delayed.
 */
import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { V1ObjectMeta } from '@kubernetes/client-node'
import { INVITATION_MS } from '../host/peers/invitation.ts'
import { appliedClusters, forgetAppliedCluster } from '../records/clusters/listed-cluster-records.ts'
import { messageOf } from '../system/user-error.ts'
import { keepConnections, type Pass } from './connections.ts'
import type { ControlledRegion } from './controlled-region.ts'
import { KubernetesError, NamespaceClient, secretData } from './namespace-client.ts'
import { formatRecord, parseRecord, type RegionRecord } from './region-record.ts'
import { keptLabels, labelsOf, objectNames, ordinalOf, podAddress, type Release } from './release.ts'
import { parseValues, type ReleaseValues } from './release-values.ts'

const PASS_MS = 2000
const INVITE_EVERY_MS = INVITATION_MS / 3

export class Controller {
  readonly #release: Release
  readonly #region: ControlledRegion
  readonly #say: (line: string) => void
  readonly #client: NamespaceClient
  /** A token leads to the host that has issued it, so each new controller issues its own. */
  #invitedAtMs = Number.NEGATIVE_INFINITY
  #problems: readonly string[] = []

  constructor(release: Release, region: ControlledRegion, say: (line: string) => void) {
    this.#release = release
    this.#region = region
    this.#say = say
    this.#client = new NamespaceClient(release.namespace)
  }

  async run(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await pause(PASS_MS, undefined, { ref: false })) {
      const problems: string[] = []
      await this.#pass(problems, signal).catch((error: unknown) => problems.push(messageOf(error)))
      if (signal.aborted) return
      for (const problem of problems) if (!this.#problems.includes(problem)) this.#say(`kubernetes: ${problem}`)
      this.#problems = problems
    }
  }

  async #pass(problems: string[], signal: AbortSignal): Promise<void> {
    const [release, client, region] = [this.#release, this.#client, this.#region]
    const name = objectNames(release).values
    const owner = await client.read('ConfigMap', name)
    // The release is being uninstalled.
    if (owner?.metadata?.uid === undefined) throw new Error(`the ConfigMap ${name} is missing`)
    const values = parseValues(owner.data)
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid: owner.metadata.uid }]
    const pass: Pass = {
      ...{ release, client, region },
      metadata: { labels: labelsOf(release, 'connection'), ownerReferences },
      report: (problem) => problems.push(problem.replaceAll('\n', ' ')),
      attempt: async (what, step) => {
        signal.throwIfAborted()
        try {
          await step()
          return true
        } catch (error) {
          if (error instanceof KubernetesError && error.code === 'Unreachable') throw error
          pass.report(`${what}: ${messageOf(error)}`)
          return false
        }
      },
    }
    // The record exists before the region has data or other hosts.
    const recorded = await this.#record()
    if ((await client.read('Secret', values.rootKeySecret)) === undefined)
      problems.push(
        `the Secret ${values.rootKeySecret} is missing: create it from ${process.env.BOREALIS_ROOT_KEY} before a pod is replaced`,
      )
    // A conversion would restart the region under the operator's command.
    if (!values.isRescue) {
      const metadata = { labels: labelsOf(release, 'region'), ownerReferences }
      await pass.attempt('hosts', () => this.#admitHosts(values, metadata))
      await this.#applyClusters(pass, values)
    }
    await keepConnections(pass)
    if (!isDeepStrictEqual(problems, recorded.problems)) await this.#record(problems)
  }

  async #record(problems?: readonly string[]): Promise<RegionRecord> {
    const name = objectNames(this.#release).region
    const stored = await this.#client.read('ConfigMap', name)
    const before = stored && parseRecord(stored.data)
    const { authority, machines, joined } = this.#region.hosts()
    const record: RegionRecord = {
      ...{ name: this.#region.name, authority, joined, hosts: machines.map((each) => each.name) },
      pods: authority === '' ? [hostname()] : machines.map(({ address }) => address.replace(/\..*/, '')),
      problems: problems ?? before?.problems ?? [],
    }
    const metadata = stored?.metadata ?? { labels: keptLabels(this.#release) }
    if (!isDeepStrictEqual(record, before))
      await this.#client.write('ConfigMap', name, { metadata, data: formatRecord(record) })
    return record
  }

  /** Keeps a valid token in a Secret while a host is missing. */
  async #admitHosts({ hosts }: ReleaseValues, metadata: V1ObjectMeta): Promise<void> {
    const [release, client, region] = [this.#release, this.#client, this.#region]
    if (hosts > 1 && !(await region.prepareForHosts(podAddress(release, ordinalOf(release, hostname()))))) return
    const name = objectNames(release).invitation
    const stored = await client.read('Secret', name)
    if (region.hosts().working >= hosts) return stored && client.delete('Secret', name)
    if (stored !== undefined && performance.now() - this.#invitedAtMs < INVITE_EVERY_MS) return
    const data = secretData({ token: await region.invite() })
    await client.write('Secret', name, { metadata: stored?.metadata ?? metadata, data })
    this.#invitedAtMs = performance.now()
  }

  /** Never deletes a cluster. */
  async #applyClusters({ region, attempt, report }: Pass, { hosts, clusters }: ReleaseValues): Promise<void> {
    const { database } = region.store
    const applied = appliedClusters(database)
    for (const { name } of applied)
      if (!clusters.some((each) => each.name === name)) forgetAppliedCluster(database, name)
    // The first instances would otherwise begin on the first host, and have to move.
    if (applied.length === 0 && clusters.length > 0 && region.hosts().working < hosts)
      return report('the listed clusters are created when all hosts have joined')
    for (const cluster of clusters)
      await attempt(`cluster ${cluster.name}`, () => region.apply(cluster, hosts > 1 ? 1 : 0))
  }
}
