/** Pausing at 0 ACU in a region: connects `AutoPause` with the hosts, and serves `borealis cluster pause` and `status`. */
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { isPaused, isServerless, mayPause } from '../../cluster/decisions/pause.ts'
import { AutoPause } from '../../cluster/pause/auto-pause.ts'
import { DRAIN_MS_MAX } from '../../cluster/pause/idle-step.ts'
import type { StartRequests } from '../../cluster/reconcile/start-requests.ts'
import type { RegionControl } from '../../control/region-control.ts'
import { frontAddress } from '../../gateway/front-end-messages.ts'
import type { Hosts } from '../../host/hosts.ts'
import type { Machines } from '../../host/machines.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { requireFeature } from '../../records/clusters/kind-features.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { RegionPauseHosts } from './pause-hosts.ts'

export interface RegionPausesOptions {
  readonly control: RegionControl
  readonly machines: Machines
  readonly hosts: Hosts
  readonly startRequests: StartRequests
  readonly say: (line: string) => void
}

/** The part of `borealis status` about a cluster whose minimum capacity is 0. */
export interface PauseStatus {
  readonly state: 'running' | 'pausing' | 'paused' | 'resuming'
  readonly secondsUntilAutoPause: number
  /** The time for which a running cluster has not been used. */
  readonly idleSeconds: number | null
  /** Sessions, with their users and addresses, and whatever else prevents a pause. */
  readonly keptAwakeBy: readonly string[]
}

const POLL_MS = 50
/** The sessions of clients that have just left take a moment to end. */
const SESSIONS_END_MS = 2000
/** Readers may still be resuming, and silent connections may have to end. */
const PAUSE_MS_MAX = 4 * DRAIN_MS_MAX

/** The gateway starts in less than a second, unless the machine is very busy. */
const LISTEN_MS_MAX = 30_000

/** Sends nothing, so it resumes nothing. */
const acceptsConnections = (host: string, port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect({ host, port })
    socket.once('connect', () => socket.destroy())
    socket.on('error', () => {})
    socket.once('close', (hadError) => resolve(!hadError))
  })

const RUNNING_EXPORTS = ['STARTING', 'IN_PROGRESS']

export class RegionPauses {
  readonly #control: RegionControl
  readonly #hosts: RegionPauseHosts
  readonly #auto: AutoPause
  #isRunning = false

  constructor({ control, machines, hosts, startRequests, say }: RegionPausesOptions) {
    this.#control = control
    this.#hosts = new RegionPauseHosts(machines, hosts, say)
    this.#auto = new AutoPause({
      control,
      hosts: this.#hosts,
      isExported: (name) =>
        control.exports
          .all()
          .some(
            ({ source, status }) =>
              source.type === 'cluster' && source.name === name && RUNNING_EXPORTS.includes(status),
          ),
      credentialsOf: async (cluster, instance) => {
        const { certificate, key } = await startRequests.make(cluster, instance)
        return { certificate, key }
      },
      nowMs: () => performance.now(),
      logError: (what, error) => say(`${what}: ${messageOf(error)}`),
    })
  }

  start(): void {
    this.#isRunning = true
    this.#auto.start()
  }

  stop(): void {
    this.#isRunning = false
    this.#auto.stop()
    this.#hosts.stop()
  }

  /** Waits for the front end of an instance, if endpoints lead to one. @returns why clients cannot connect */
  async untilListening(name: string): Promise<string | undefined> {
    const { store } = this.#control
    for (const endMs = performance.now() + LISTEN_MS_MAX; performance.now() < endMs; await pause(POLL_MS)) {
      const instance = this.#isRunning ? store.instance(name) : undefined
      const cluster = instance && store.cluster(instance.cluster)
      if (instance === undefined || cluster === undefined || !mayPause(cluster) || !isServerless(instance))
        return undefined
      if (await acceptsConnections(frontAddress(instance.address), cluster.settings.port)) return undefined
    }
    return 'the gateway does not listen for it'
  }

  /** @returns null for a cluster that never pauses, or is stopped */
  async statusOf(cluster: ClusterRecord): Promise<PauseStatus | null> {
    if (!mayPause(cluster) || cluster.wanted !== 'running') return null
    const { secondsUntilAutoPause = 0 } = cluster.settings.serverless ?? {}
    if (cluster.pause !== undefined)
      return { state: cluster.pause.is, secondsUntilAutoPause, idleSeconds: null, keptAwakeBy: [] }
    const idleSeconds = Math.floor(this.#auto.idleMs(cluster) / 1000)
    return { state: 'running', secondsUntilAutoPause, idleSeconds, keptAwakeBy: await this.#auto.obstaclesOf(cluster) }
  }

  /**
   * Pauses a cluster without waiting for its idle time. Resolves when it has no process, or a client has resumed it meanwhile.
   * @throws UserError that says what prevents it
   */
  async pauseNow(name: string): Promise<void> {
    const cluster = this.#control.store.cluster(name)
    if (cluster === undefined) throw new UserError(`there is no cluster ${name}: see borealis cluster list`)
    requireFeature(cluster, 'pausing')
    if (!mayPause(cluster))
      throw new UserError(
        `cluster ${name} only pauses with a minimum of 0: borealis cluster modify ${name} --min-capacity 0`,
      )
    const current = (): ClusterRecord => {
      const now = this.#control.store.clusterById(cluster.resourceId)
      if (now === undefined) throw new UserError(`cluster ${name} was deleted`)
      return now
    }
    let hasPaused = isPaused(cluster)
    // A client may resume it before the next poll.
    const stopWatching = this.#control.onChange(() => {
      hasPaused ||= isPaused(this.#control.store.clusterById(cluster.resourceId) ?? {})
    })
    try {
      await this.#auto.skipIdleTime(cluster, () => this.#untilPaused(current, () => hasPaused))
    } finally {
      stopWatching()
    }
    while (current().pause?.is === 'pausing') await pause(POLL_MS)
  }

  async #untilPaused(current: () => ClusterRecord, hasPaused: () => boolean): Promise<void> {
    const endMs = performance.now() + PAUSE_MS_MAX
    for (let askMs = performance.now() + SESSIONS_END_MS; !hasPaused(); await pause(POLL_MS)) {
      const cluster = current()
      const nowMs = performance.now()
      if (nowMs > endMs) throw new UserError(`cluster ${cluster.name} has not paused in time: see borealis status`)
      if (cluster.pause !== undefined) askMs = nowMs + SESSIONS_END_MS
      if (nowMs < askMs) continue
      const obstacles = await this.#auto.obstaclesOf(cluster)
      if (obstacles.length > 0 && !hasPaused())
        throw new UserError(`cluster ${cluster.name} cannot pause: ${obstacles.join('; ')}`)
      askMs = nowMs + SESSIONS_END_MS
    }
  }
}
