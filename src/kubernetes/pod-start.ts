/** Prepares the home of a pod for `borealis up`: fetches the root key, and founds or joins the region as `start-plan.ts` says. */
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { PEER_PORT } from '../host/peers/machine.ts'
import { writeDurably } from '../system/files/secret-file.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import type { NamespaceClient } from './namespace-client.ts'
import { readMountedRecord } from './pod-disk.ts'
import { parseRecord } from './region-record.ts'
import { HOSTS_MAX, objectNames, ordinalOf, podAddress, type Release } from './release.ts'
import { parseValues, type ReleaseValues } from './release-values.ts'
import { type Disk, lostRegionText, type PodSituation, planStart } from './start-plan.ts'

/** A pod with an empty disk accepts connections here while it waits for the first one. */
const EMPTY_PORT = PEER_PORT + 3
const RETRY_MS = 1000
const CONNECT_MS_MAX = 2000
/** Covers a conversion, or a takeover and a DNS cache. Kubernetes restarts the container afterwards, which then tries again. */
const JOIN_MS_MAX = 120_000

export interface PodStartOptions {
  readonly release: Release
  /** The file of `BOREALIS_ROOT_KEY`, in memory that outlasts the container. */
  readonly rootKeyFile: string
  readDisk(): Disk
  found(hosts: number): Promise<void>
  join(token: string, address: string, ordinal: number): Promise<void>
  say(line: string): void
}

async function acceptsConnections(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port }).on('error', () => {})
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_MS_MAX) })
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

export class PodStart {
  readonly #options: PodStartOptions
  readonly #ordinal: number
  #connection: NamespaceClient | undefined
  #emptySign: Server | undefined
  #said = ''

  constructor(options: PodStartOptions) {
    this.#options = options
    this.#ordinal = ordinalOf(options.release, hostname())
  }

  /** Loading it takes a second, which a host that has crashed does without. */
  async #client(): Promise<NamespaceClient> {
    this.#connection ??= new (await import('./namespace-client.ts')).NamespaceClient(this.#options.release.namespace)
    return this.#connection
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
        if ((error as { readonly code?: unknown }).code !== 'Unreachable') throw error
        this.#say(messageOf(error))
      }
    }
  }

  async #values(): Promise<ReleaseValues> {
    const client = await this.#client()
    return parseValues((await client.read('ConfigMap', objectNames(this.#options.release).values))?.data)
  }

  async #askPeers(): Promise<PodSituation['peers']> {
    const ask = async (ordinal: number) => {
      const address = podAddress(this.#options.release, ordinal)
      const [isRunning, isEmpty] = await Promise.all(
        [PEER_PORT, EMPTY_PORT].map((port) => acceptsConnections(address, port)),
      )
      return isRunning ? 'running' : isEmpty ? 'empty' : []
    }
    const others = Array.from({ length: HOSTS_MAX }, (_, i) => i).filter((i) => i !== this.#ordinal)
    return (await Promise.all(others.map(ask))).flat()
  }

  async #observe(): Promise<PodSituation> {
    const [ordinal, disk] = [this.#ordinal, this.#options.readDisk()]
    const peers = disk.has === 'member' ? [] : await this.#askPeers()
    if (disk.has !== 'nothing') return { ordinal, disk, peers, record: readMountedRecord(), wantedHosts: 1 }
    const { hosts: wantedHosts } = await this.#values()
    const stored = await (await this.#client()).read('ConfigMap', objectNames(this.#options.release).region)
    return { ordinal, disk, peers, record: stored && parseRecord(stored.data), wantedHosts }
  }

  async #fetchRootKey(mayCreate: boolean): Promise<void> {
    const { release, rootKeyFile } = this.#options
    if (existsSync(rootKeyFile)) return
    const [{ readRootKey }, { rootKeySecret }] = await Promise.all([import('./root-key-secret.ts'), this.#values()])
    writeDurably(rootKeyFile, await readRootKey(await this.#client(), release, rootKeySecret, mayCreate), 0o600)
  }

  /** Only fetches the root key, for an operator's commands. @throws UserError, KubernetesError */
  prepareRescue(): Promise<void> {
    return this.#repeat(() => this.#fetchRootKey(false).then(() => true))
  }

  /** @returns why this pod was not admitted; undefined if it was */
  async #join(): Promise<string | undefined> {
    const { release, join } = this.#options
    const secret = await (await this.#client()).read('Secret', objectNames(release).invitation)
    if (secret?.data?.token === undefined) return 'no manager has issued a token'
    const joined = join(atob(secret.data.token), podAddress(release, this.#ordinal), this.#ordinal)
    return joined.then(() => undefined, messageOf)
  }

  /** Resolves when `borealis up` may start. @throws UserError, KubernetesError */
  async prepare(): Promise<void> {
    const { release, found } = this.#options
    let joinUntilMs: number | undefined
    await this.#repeat(async () => {
      const situation = await this.#observe()
      const plan = planStart(release, situation)
      if (plan.do === 'stop') throw new UserError(plan.reason)
      if (plan.do === 'wait') {
        this.#emptySign ??= createServer((socket) => socket.destroy()).listen(EMPTY_PORT)
        this.#say(plan.reason)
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
    this.#emptySign?.close()
  }
}
