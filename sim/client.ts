/**
 * A simulated process that uses volumes, with its own connections, registry client and clock. It can crash at any
 * effect; its remaining code then has no effects.
 */

import { Membership } from '../src/volume/fleet/membership.ts'
import { NodeClient } from '../src/volume/nodes/node-client.ts'
import { BlockReader } from '../src/volume/reading/block-reader.ts'
import type { VolumeDependencies } from '../src/volume/reading/volume-dependencies.ts'
import { Volumes } from '../src/volume/volumes.ts'
import { ProcessClock } from './clock.ts'
import { type CrashMoment, Effects, SimCrash } from './effects.ts'
import type { EventQueue } from './events.ts'
import type { Network } from './network.ts'
import type { Random } from './random.ts'
import { type RegistryOptions, type RegistryStore, SimRegistry } from './sim-registry.ts'
import { SimTransport } from './sim-transport.ts'
import type { Trace } from './trace.ts'

/** Interval of ticks. Real programs use 2 to 100 ms. */
const TICK_US = 4_000
/** The rest of a turn of the event loop. */
const DEFER_US = 3

export interface ClientOptions {
  readonly name: string
  readonly zone: string
  readonly events: EventQueue
  readonly network: Network
  readonly store: RegistryStore
  readonly registry: RegistryOptions
  readonly random: Random
  readonly trace: Trace
  readonly clockSkewMs: number
  /** @see TransportOptions */
  readonly bufferedBytesMax?: number
  /** Called when promises may have been settled, so that their callbacks can run. */
  readonly onProgress: () => void
  /** Called with errors other than simulated crashes. */
  readonly onError: (error: unknown) => void
}

export class SimClient {
  readonly name: string
  readonly zone: string
  readonly clock: ProcessClock
  readonly registry: SimRegistry
  readonly dependencies: VolumeDependencies
  readonly volumes: Volumes
  readonly membership: Membership
  readonly #options: ClientOptions
  readonly #effects: Effects
  readonly #transport: SimTransport
  readonly #ticked: (() => void)[] = []
  readonly #crashed: (() => void)[] = []
  #state: 'up' | 'down' = 'up'

  constructor(options: ClientOptions) {
    const { name, zone, events, network, store, random, trace, onProgress } = options
    this.#options = options
    this.name = name
    this.zone = zone
    this.clock = new ProcessClock(events, options.clockSkewMs)
    this.#effects = new Effects()
    this.#transport = new SimTransport({
      name,
      zone,
      events,
      network,
      effects: this.#effects,
      bufferedBytesMax: options.bufferedBytesMax,
      trace,
      onCrash: () => this.crash(random.chance(0.5)),
      onCallback: (error) => this.#afterCallback(error),
    })
    this.registry = new SimRegistry({
      name,
      store,
      events,
      random,
      trace,
      options: options.registry,
      onSettled: onProgress,
    })
    const clock = { now: () => this.clock.nowMs, wallClock: () => this.clock.wallClockMs }
    const client = new NodeClient(this.#transport, clock)
    this.dependencies = {
      registry: this.registry,
      client,
      blockReader: new BlockReader(client),
      clock,
      random: () => random.fraction(),
      newKey: () => `key of ${name}`,
      defer: (callback) => this.after(DEFER_US, callback),
      pause: (ms) => new Promise((resolve) => this.after(ms * 1_000, resolve)),
    }
    this.volumes = new Volumes(this.dependencies)
    this.membership = new Membership(this.dependencies)
    this.#tickLater()
  }

  get state(): 'up' | 'down' {
    return this.#state
  }

  get effects(): number {
    return this.#effects.count
  }

  crashAt(effect: number, moment: CrashMoment): void {
    this.#effects.crashAt(effect, moment)
  }

  onTick(listener: () => void): void {
    this.#ticked.push(listener)
  }

  onCrash(listener: () => void): void {
    this.#crashed.push(listener)
  }

  /** @param silently the whole machine crashes, so that connections are not closed */
  crash(silently: boolean): void {
    if (this.#state === 'down') return
    this.#state = 'down'
    this.#options.trace.line(this.name, 'crashes')
    this.registry.crash()
    this.#transport.crash(silently)
    for (const listener of this.#crashed) listener()
  }

  after(us: number, action: () => void): void {
    this.#options.events.after(us, () => {
      if (this.#state === 'down') return
      try {
        action()
      } catch (error) {
        this.#afterCallback(error)
        return
      }
      this.#afterCallback(undefined)
    })
  }

  #afterCallback(error: unknown): void {
    if (error !== undefined && !(error instanceof SimCrash)) this.#options.onError(error)
    this.#options.onProgress()
  }

  #tickLater(): void {
    this.after(TICK_US, () => {
      this.#tickLater()
      try {
        this.volumes.tick()
      } finally {
        for (const listener of this.#ticked) listener()
      }
    })
  }
}
