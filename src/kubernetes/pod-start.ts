/** Prepares the home of a pod for `borealis up`: fetches the root key, and founds or joins the region as `start-plan.ts` says. */
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import type { Home } from '../host/home/home.ts'
import { PEER_PORT } from '../host/peers/machine.ts'
import { readMembership } from '../host/peers/membership.ts'
import { writeDurably } from '../system/files/secret-file.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import { KubernetesError, NamespaceClient, readSecretText } from './namespace-client.ts'
import { parseRecord } from './region-record.ts'
import { HOSTS_MAX, objectNames, ordinalOf, podAddress, type Release } from './release.ts'
import { parseValues } from './release-values.ts'
import { readRootKey } from './root-key-secret.ts'
import { lostRegionText, type PodSituation, planStart } from './start-plan.ts'

/** The chart mounts the region's record here, so that a container with data restarts without Kubernetes' API. */
const RECORDED_HOSTS = '/etc/borealis/region/hosts'
const RETRY_MS = 1000
const CONNECT_MS_MAX = 2000
/** Covers a conversion, or a takeover and a DNS cache. Kubernetes restarts the container afterwards, which then tries again. */
const JOIN_MS_MAX = 120_000

export interface PodStartOptions {
  readonly home: Home
  readonly release: Release
  readonly rootKeySecret: string
  /** The file of `BOREALIS_ROOT_KEY`, in memory that outlasts the container. */
  readonly rootKeyFile: string
  found(hosts: number): Promise<void>
  join(token: string, address: string, ordinal: number): Promise<void>
  say(line: string): void
}

async function acceptsConnections(host: string): Promise<boolean> {
  const socket = connect({ host, port: PEER_PORT })
  const connected = once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_MS_MAX) })
  return connected
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.on('error', () => {}).destroy())
}

export class PodStart {
  readonly #options: PodStartOptions
  readonly #client: NamespaceClient
  readonly #ordinal: number
  #said = ''

  constructor(options: PodStartOptions) {
    this.#options = options
    this.#client = new NamespaceClient(options.release.namespace)
    this.#ordinal = ordinalOf(options.release, hostname())
  }

  #say(line: string): void {
    if (line !== this.#said) this.#options.say(line)
    this.#said = line
  }

  /** Repeats a step until it returns true. Without a response from Kubernetes, nothing is decided. */
  async #repeat(step: () => Promise<boolean>): Promise<void> {
    for (; ; await pause(RETRY_MS)) {
      try {
        if (await step()) return
      } catch (error) {
        if (!(error instanceof KubernetesError) || error.code !== 'Unreachable') throw error
        this.#say(error.message)
      }
    }
  }

  async #observe(): Promise<PodSituation> {
    const { home, release } = this.#options
    const ordinal = this.#ordinal
    const known = { ordinal, wantedHosts: 1, recordedHosts: undefined, hasRunningPeer: false }
    if (readMembership(home) !== undefined) return { ...known, home: 'member' }
    const others = Array.from({ length: HOSTS_MAX }, (_, i) => i).filter((i) => i !== ordinal)
    const hasRunningPeer = (await Promise.all(others.map((i) => acceptsConnections(podAddress(release, i))))).includes(
      true,
    )
    if (existsSync(home.control)) {
      const recordedHosts = existsSync(RECORDED_HOSTS) ? Number(readFileSync(RECORDED_HOSTS, 'utf8')) : undefined
      return { ...known, home: 'single', recordedHosts, hasRunningPeer }
    }
    const names = objectNames(release)
    const { hosts: wantedHosts } = parseValues((await this.#client.read('ConfigMap', names.values))?.data)
    const record = await this.#client.read('ConfigMap', names.region)
    return {
      ordinal,
      home: 'empty',
      wantedHosts,
      recordedHosts: record && parseRecord(record.data).hosts,
      hasRunningPeer,
    }
  }

  async #fetchRootKey(mayCreate: boolean): Promise<void> {
    const { release, rootKeySecret, rootKeyFile } = this.#options
    if (existsSync(rootKeyFile)) return
    writeDurably(rootKeyFile, await readRootKey(this.#client, release, rootKeySecret, mayCreate), 0o600)
  }

  /** Only fetches the root key, for an operator's commands. @throws UserError, KubernetesError */
  prepareRescue(): Promise<void> {
    return this.#repeat(() => this.#fetchRootKey(false).then(() => true))
  }

  /** @returns why this pod was not admitted; undefined if it was */
  async #join(): Promise<string | undefined> {
    const { release, join } = this.#options
    const secret = await this.#client.read('Secret', objectNames(release).invitation)
    const token = secret && readSecretText(secret, 'token')
    if (token === undefined) return 'no manager has issued a token'
    return join(token, podAddress(release, this.#ordinal), this.#ordinal).then(() => undefined, messageOf)
  }

  /** Resolves when `borealis up` may start. @throws UserError, KubernetesError */
  prepare(): Promise<void> {
    const { release, found } = this.#options
    let joinUntilMs: number | undefined
    return this.#repeat(async () => {
      const situation = await this.#observe()
      const plan = planStart(release, situation)
      if (plan.do === 'stop') throw new UserError(plan.reason)
      if (plan.do === 'wait') {
        this.#say(`waiting for ${release.name}-0 to found the region`)
        return false
      }
      await this.#fetchRootKey(plan.do === 'found')
      if (plan.do === 'found') await found(situation.wantedHosts)
      if (plan.do !== 'join') return true
      joinUntilMs ??= performance.now() + JOIN_MS_MAX
      const problem = await this.#join()
      if (problem === undefined) return true
      if (performance.now() > joinUntilMs) throw new UserError(`${problem}; ${lostRegionText(release, true)}`)
      this.#say(`waiting to join the region: ${problem}`)
      return false
    })
  }
}
