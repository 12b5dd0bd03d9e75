/**
 * A simulated machine with one storage node. It runs the node in virtual time like `worker-loop.ts` does in real time:
 * batches of messages with a commit after each, background work while there are no messages, and ticks. The node's
 * process can crash and start again; its disk remains.
 */
import type { CreateNode, NodeConfig, NodePort } from '../src/storage/context/node-port.ts'
import { ProcessClock } from './clock.ts'
import type { SimDisk } from './disk.ts'
import { type CrashMoment, Effects, SimCrash } from './effects.ts'
import type { EventQueue } from './events.ts'
import type { Endpoint, Network } from './network.ts'
import type { Random } from './random.ts'
import type { Trace } from './trace.ts'

/** Duration of the node's work in microseconds. Any value above 0 is sufficient, so that time passes. */
const MESSAGE_US = 3
const SLICE_US = 20
const TICK_US = 10_000
/** How long a process on a busy machine runs before it waits for a CPU again. */
const TIME_SLICE_US = 4_000
/** The same limit as in the real loop. */
const BATCH_MESSAGES_MAX = 64
/** Overwrites messages after the call, like real receive buffers, so that code that keeps a view fails. */
const USED_BUFFER = 0xdb

type Incoming =
  | { readonly kind: 'message'; readonly connection: number; readonly message: Uint8Array }
  | { readonly kind: 'closed' | 'part'; readonly connection: number }

export interface HostOptions {
  readonly config: NodeConfig
  readonly create: CreateNode
  readonly disk: SimDisk
  readonly events: EventQueue
  readonly network: Network
  readonly random: Random
  readonly trace: Trace
  readonly clockSkewMs: number
  /** Called when the process has reached a planned crash or has thrown. */
  readonly onStopped: (host: NodeHost, reason: unknown) => void
}

/** One run of the process. */
interface Run {
  readonly effects: Effects
  readonly clock: ProcessClock
  readonly inbox: Incoming[]
  node: NodePort | undefined
  /** Whether a step is in the event queue. */
  scheduled: boolean
  tickIsDue: boolean
  sliceEndsUs: number
}

export class NodeHost implements Endpoint {
  readonly options: HostOptions
  /** Above 0, the machine is busy: after each time slice, the process waits between half of this time and all of it. */
  cpuWaitUsMax = 0
  #run: Run | undefined
  #effectsBefore = 0
  #crashAt: { effect: number; moment: CrashMoment } | undefined

  constructor(options: HostOptions) {
    this.options = options
  }

  get name(): string {
    return this.options.config.node
  }

  get state(): 'up' | 'down' {
    return this.#run === undefined ? 'down' : 'up'
  }

  /** The running node, for checks of its state; undefined while it is down. */
  get node(): NodePort | undefined {
    return this.#run?.node
  }

  get effects(): number {
    return this.#run?.effects.count ?? this.#effectsBefore
  }

  /** Plans a crash at an effect, in this run of the process or a later one. */
  crashAt(effect: number, moment: CrashMoment): void {
    this.#crashAt = { effect, moment }
    this.#run?.effects.crashAt(effect, moment)
  }

  start(): void {
    if (this.#run !== undefined) throw new Error(`${this.name} is already running`)
    const { options } = this
    const effects = new Effects(
      (effect, what) => options.trace.line(this.name, `#${effect} ${what}`),
      this.#effectsBefore,
    )
    if (this.#crashAt !== undefined) effects.crashAt(this.#crashAt.effect, this.#crashAt.moment)
    const clock = new ProcessClock(options.events, options.clockSkewMs)
    const run: Run = { effects, clock, inbox: [], node: undefined, scheduled: false, tickIsDue: false, sliceEndsUs: 0 }
    this.#run = run
    options.trace.line(this.name, 'starts')
    options.network.attach(options.config.address, options.config.zone, this)
    this.#guarded(run, () => {
      const disk = options.disk.mount(effects, (us) => clock.spend(us))
      run.node = options.create(this.#env(run), disk, options.config)
    })
    this.#tickLater(run)
    this.#stepLater(run, clock.nowUs)
  }

  #env(run: Run) {
    const { network, random, config } = this.options
    const nothing = (): void => {}
    return {
      now: () => run.clock.nowMs,
      wallClock: () => run.clock.wallClockMs,
      random: () => random.fraction(),
      reply: (connection: number, message: readonly Uint8Array[]) =>
        run.effects.run(
          `reply ${connection} type ${message[0]?.[0]}`,
          () => void network.send(connection, config.address, message, run.clock.nowUs),
          nothing,
        ),
      sendTo: (address: string, message: readonly Uint8Array[]) =>
        run.effects.run(
          `send ${address} type ${message[0]?.[0]}`,
          () => void network.sendTo(config.address, address, message, run.clock.nowUs),
          nothing,
        ),
    }
  }

  /**
   * Ends the process.
   * @param how `process`: only the process is killed, and the disk's cache remains; `power`: the machine loses power
   */
  crash(how: 'process' | 'power'): void {
    const run = this.#run
    if (run === undefined) return
    this.options.trace.line(this.name, how === 'power' ? 'loses power' : 'is killed')
    this.#end(run)
    this.options.network.detach(this.options.config.address, how === 'power')
    if (how === 'power') this.options.disk.losePower()
  }

  /** Shuts the process down cleanly. */
  stop(): void {
    const run = this.#run
    if (run === undefined) return
    this.options.trace.line(this.name, 'stops')
    this.#guarded(run, () => run.node?.close())
    if (this.#run !== run) return
    this.#end(run)
    this.options.network.detach(this.options.config.address, false)
  }

  #end(run: Run): void {
    this.#effectsBefore = run.effects.count
    run.effects.kill()
    this.#run = undefined
  }

  /** Runs code of the node. A planned crash randomly affects the process or the machine. */
  #guarded(run: Run, action: () => void): void {
    let reason: unknown
    try {
      action()
      // The node may have caught `SimCrash`, but it has crashed nevertheless.
      if (run.effects.alive) return
      reason = new SimCrash('caught by the node')
    } catch (error) {
      reason = error
    }
    if (this.#run !== run) return
    if (!run.effects.alive) this.#crashAt = undefined
    this.options.trace.line(this.name, `stopped: ${reason instanceof Error ? reason.message : String(reason)}`)
    this.crash(this.options.random.chance(0.5) ? 'power' : 'process')
    this.options.onStopped(this, reason)
  }

  message(connection: number, message: Uint8Array): void {
    this.#incoming({ kind: 'message', connection, message })
  }

  receiving(connection: number): void {
    this.#incoming({ kind: 'part', connection })
  }

  connectionUp(): void {}

  connectionDown(connection: number): void {
    this.#incoming({ kind: 'closed', connection })
  }

  #incoming(incoming: Incoming): void {
    const run = this.#run
    if (run === undefined) return
    run.inbox.push(incoming)
    this.#stepLater(run, run.clock.nowUs)
  }

  #stepLater(run: Run, atUs: number): void {
    if (run.scheduled || this.#run !== run) return
    run.scheduled = true
    this.options.events.at(atUs, () => {
      run.scheduled = false
      if (this.#run === run) this.#step(run)
    })
  }

  #step(run: Run): void {
    const { node } = run
    if (node === undefined) return
    if (this.cpuWaitUsMax > 0 && run.clock.nowUs >= run.sliceEndsUs) {
      run.clock.spend(this.options.random.between(this.cpuWaitUsMax >> 1, this.cpuWaitUsMax))
      run.sliceEndsUs = run.clock.nowUs + TIME_SLICE_US
      this.#stepLater(run, run.clock.nowUs)
      return
    }
    let more = false
    this.#guarded(run, () => {
      if (run.tickIsDue) {
        run.tickIsDue = false
        node.tick()
        node.retryReads?.()
        more = true
      } else if (run.inbox.length > 0) this.#receive(run, node)
      else {
        run.clock.spend(SLICE_US)
        more = node.background()
      }
    })
    if (more || run.inbox.length > 0) this.#stepLater(run, run.clock.nowUs)
  }

  #receive(run: Run, node: NodePort): void {
    for (const incoming of run.inbox.splice(0, BATCH_MESSAGES_MAX)) {
      run.clock.spend(MESSAGE_US)
      if (incoming.kind !== 'message') {
        if (incoming.kind === 'closed') node.connectionClosed(incoming.connection)
        else node.receiving?.(incoming.connection)
        continue
      }
      const { connection, message } = incoming
      this.options.trace.line(this.name, `receives type ${message[0]}, ${message.length} bytes on ${connection}`)
      node.receive(connection, message[0] as number, message.subarray(1))
      message.fill(USED_BUFFER)
    }
    node.retryReads?.()
    node.commit()
    // The messages may have caused background work.
    this.#stepLater(run, run.clock.nowUs)
  }

  #tickLater(run: Run): void {
    this.options.events.after(TICK_US, () => {
      if (this.#run !== run) return
      run.tickIsDue = true
      this.#stepLater(run, run.clock.nowUs)
      this.#tickLater(run)
    })
  }
}
