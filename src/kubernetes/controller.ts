/**
 * The controller of a release. It runs beside the control plane, in the active manager, and nothing there waits for it: while
 * Kubernetes' API is down, only new Services, Secrets and hosts are delayed.
 */
import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { V1ObjectMeta } from '@kubernetes/client-node'
import type { ListedCluster } from '../control/listed-clusters.ts'
import { INVITATION_MS } from '../host/peers/invitation.ts'
import { messageOf } from '../system/user-error.ts'
import { keepConnections, type Pass } from './connections.ts'
import type { ControlledRegion } from './controlled-region.ts'
import { KubernetesError, NamespaceClient, secretData } from './namespace-client.ts'
import { formatRecord, parseRecord, type RegionRecord } from './region-record.ts'
import { labelsOf, objectNames, ordinalOf, podAddress, type Release } from './release.ts'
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
      report: (problem) => problems.push(problem),
      attempt: async (what, step) => {
        signal.throwIfAborted()
        try {
          await step()
          return true
        } catch (error) {
          if (error instanceof KubernetesError && error.code === 'Unreachable') throw error
          problems.push(`${what}: ${messageOf(error)}`)
          return false
        }
      },
    }
    // The record exists before the region has data or other hosts.
    const { applied, problems: recorded } = await this.#record({})
    await pass.attempt('hosts', () =>
      this.#admitHosts(values, { labels: labelsOf(release, 'region'), ownerReferences }),
    )
    // Instances would otherwise begin on the first host, and have to move.
    const isFormed =
      region.hosts().joined >= values.hosts && (applied.length > 0 || region.hosts().working >= values.hosts)
    const now = isFormed ? await this.#applyClusters(pass, values.clusters, applied) : applied
    if (!isDeepStrictEqual(now, applied)) await this.#record({ applied: now })
    await keepConnections(pass)
    if (!isDeepStrictEqual(problems, recorded)) await this.#record({ problems })
  }

  async #record(change: Partial<RegionRecord>): Promise<RegionRecord> {
    const name = objectNames(this.#release).region
    const stored = await this.#client.read('ConfigMap', name)
    const before = stored && parseRecord(stored.data)
    const record = { applied: [], problems: [], ...before, ...change, hosts: this.#region.hosts().count }
    const metadata = stored?.metadata ?? { labels: labelsOf(this.#release, 'region') }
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

  /** Never deletes a cluster. @returns what is applied now */
  async #applyClusters(pass: Pass, listed: readonly ListedCluster[], applied: readonly ListedCluster[]) {
    const now: ListedCluster[] = []
    for (const cluster of listed) {
      const before = applied.find(({ name }) => name === cluster.name)
      const isApplied = await pass.attempt(`cluster ${cluster.name}`, () => this.#region.apply(cluster, before))
      const state = isApplied ? cluster : before
      if (state !== undefined) now.push(state)
    }
    return now
  }
}
