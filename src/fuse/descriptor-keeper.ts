/**
 * Keeps the descriptor of a mounted file system open while the server processes behind it are replaced. Meanwhile the kernel
 * lets callers wait instead of returning errors, and then sends the unanswered requests to the next server.
 *
 * The server is a program of its own (its side is `kept-server.ts`). Exit status 0 means that it has unmounted, and
 * `STATUS_REPLACE_ME` that it has shut down cleanly; any other end is a *death*. For a replacement, the next server is started
 * first and loads its code; only then the current one is asked to exit.
 *
 * The keeper must never access the mounted files with a blocking call, or it waits for a server that only it could start. This
 * includes starting a program in a directory of the mount, because Node blocks until the child has changed to it.
 *
 * A new server must have every change that its predecessor acknowledged. This holds if the predecessor only acknowledged
 * durable changes (`replyWhen: 'durable'`), shut down cleanly, or had not started to serve. After any other death, the memory of
 * an engine may contain changes that the files have lost, so the engine has to be restarted as well: `onDeath` decides.
 */

import { setTimeout as pause } from 'node:timers/promises'
import type { HandoverState } from './kept-server.ts'
import { MountDescriptor } from './mount-descriptor.ts'
import { countMounts, openAndMount, resolveMountPoint, unmount } from './real-mount.ts'
import { type ServerEnd, ServerProcess } from './server-process.ts'

/** If servers die more often than this, the next one would probably die, too. */
const DEATHS_MAX = 5
const DEATHS_WITHIN_MS = 60_000
/** The pause before a restart, so that a program that fails at once does not use up the processor. */
const PAUSE_MS = 50
const STOP_MS_MAX = 15_000
/** The time to load the code on a busy machine. */
const READY_MS_MAX = 60_000

export interface Death extends Omit<ServerEnd, 'left'> {
  /** The generation of the server that died. */
  readonly generation: number
}

export interface KeeperOptions {
  /** The mount point. */
  readonly path: string
  /** The command that starts a server. */
  readonly command: readonly [program: string, ...args: string[]]
  readonly env?: NodeJS.ProcessEnv
  readonly device?: string
  /** Additional descriptors for each server. */
  readonly descriptors?: readonly (number | MountDescriptor)[]
  /** Settings for each server. */
  readonly settings?: unknown
  /** A process that was started earlier with the same command, to be used as the first server. */
  readonly spare?: ServerProcess | undefined
  /** Discards the output of servers, which otherwise goes to the standard error of this process. */
  readonly quiet?: boolean
  /** Decides whether to start a successor. @defaultValue always */
  readonly onDeath?: (death: Death) => boolean
  /** Called just before a server gets its turn. */
  readonly onActivated?: (server: ServerProcess, generation: number) => void
  /** Called with messages of the current server. */
  readonly onProgramMessage?: (told: unknown) => void
}

export type KeeperEnd =
  /** The server unmounted, or `stop` or `abort` was called. */
  | 'stopped'
  /** `onDeath` refused a successor, or servers died too often: unmounted, callers got ENOTCONN. */
  | 'given-up'

export class DescriptorKeeper {
  readonly path: string
  /** Resolves when there is no server and no mount any more. */
  readonly ended: Promise<KeeperEnd>
  #options: KeeperOptions
  readonly #mounted: MountDescriptor
  readonly #end: (reason: KeeperEnd) => void
  #state: 'keeping' | 'stopping' | 'ended' = 'keeping'
  /** The generation of the current server. */
  #generation = -1
  #server: ServerProcess
  /** A started replacement that waits for its turn. */
  #next: ServerProcess | undefined
  #left: HandoverState
  #deathsAtMs: number[] = []
  #onServing: ((generation: number) => void)[] = []

  private constructor(options: KeeperOptions, path: string, fd: number) {
    const { promise, resolve } = Promise.withResolvers<KeeperEnd>()
    this.#options = options
    this.path = path
    this.#mounted = new MountDescriptor(fd)
    this.ended = promise
    this.#end = resolve
    this.#server = options.spare ?? this.#start()
    this.#giveTurn(this.#server)
  }

  /** Mounts, and starts the first server. @throws MountError */
  static async start(options: KeeperOptions): Promise<DescriptorKeeper> {
    const path = resolveMountPoint(options.path)
    return new DescriptorKeeper(options, path, await openAndMount(path, options.device))
  }

  /** The current server process, which may have ended. */
  get server(): ServerProcess {
    return this.#server
  }

  // -------------------------------------------------------------- servers

  #start(): ServerProcess {
    const { command, env, quiet } = this.#options
    return new ServerProcess({
      command,
      ...(env === undefined ? {} : { env }),
      ...(quiet === undefined ? {} : { quiet }),
    })
  }

  #borrowDescriptors(scope: DisposableStack): number[] {
    const { descriptors = [] } = this.#options
    return [this.#mounted, ...descriptors].map((each) => (typeof each === 'number' ? each : each.borrow(scope)))
  }

  #giveTurn(server: ServerProcess): void {
    const { settings, onProgramMessage, onActivated } = this.#options
    const generation = ++this.#generation
    this.#server = server
    onActivated?.(server, generation)
    try {
      using scope = new DisposableStack()
      server.give(
        { path: this.path, generation, left: this.#left, settings },
        this.#borrowDescriptors(scope),
        (told) => {
          if (server === this.#server) onProgramMessage?.(told)
        },
      )
    } catch {
      // A lost descriptor counts as a death, so the keeper soon gives up.
      server.kill()
    }
    server.serving.then(
      () => this.#onServerServing(generation),
      () => {},
    )
    void server.ended.then((end) => this.#onServerEnd(generation, end))
  }

  #onServerServing(generation: number): void {
    const listeners = this.#onServing
    this.#onServing = []
    for (const listener of listeners) listener(generation)
  }

  #onServerEnd(generation: number, { left, ...end }: ServerEnd): void {
    if (end.status === 0 || this.#state !== 'keeping') return void this.#finish('stopped')
    if (end.isClean) this.#left = left
    const isWanted = this.#options.onDeath?.({ generation, ...end }) ?? true
    // `abort` may have been called meanwhile.
    if (this.#state !== 'keeping') return
    if (!isWanted || (!end.isClean && this.#isDyingTooOften())) return void this.#finish('given-up')
    const next = this.#next
    this.#next = undefined
    if (next !== undefined) this.#giveTurn(next)
    else void this.#startSuccessor(end.isClean ? 0 : PAUSE_MS)
  }

  async #startSuccessor(pauseMs: number): Promise<void> {
    await pause(pauseMs)
    if (this.#state === 'keeping') this.#giveTurn(this.#start())
    else void this.#finish('stopped')
  }

  #isDyingTooOften(): boolean {
    const now = performance.now()
    this.#deathsAtMs = [...this.#deathsAtMs.filter((at) => now - at < DEATHS_WITHIN_MS), now]
    return this.#deathsAtMs.length > DEATHS_MAX
  }

  // -------------------------------------------------------------- replacement

  /** The current server has begun to serve other files, as the next generation. Its successors get these inputs. */
  skipGeneration(inputs: Pick<KeeperOptions, 'settings' | 'descriptors'>): void {
    this.#generation++
    this.#options = { ...this.#options, ...inputs }
  }

  /**
   * Replaces the server with a new process of the same command, for example after an update.
   * @param onLeaving called when the new server is ready; callers wait from then on
   * @throws Error if the new server did not start, in which case the old one continues; or if the keeper has ended
   */
  async replaceServer(onLeaving: () => void = () => {}): Promise<void> {
    const old = this.#server
    if (this.#state !== 'keeping' || !old.hasServed) throw new Error('no server is running')
    if (this.#next !== undefined) throw new Error('the server is already being replaced')
    const next = this.#start()
    this.#next = next
    try {
      await withTimeout(next.ready, READY_MS_MAX)
      if (this.#state !== 'keeping' || this.#server !== old) throw new Error('the old server has ended')
      // The old server must stay if it has the only copy of a descriptor.
      using scope = new DisposableStack()
      this.#borrowDescriptors(scope)
    } catch (error) {
      // If the old server died meanwhile, the new one has already taken its place.
      if (this.#next === next) {
        this.#next = undefined
        next.kill()
      }
      throw error
    }
    onLeaving()
    const serving = new Promise<void>((resolve) => this.#onServing.push(() => resolve()))
    old.ask('leave')
    const ended = this.ended.then(() => {
      throw new Error('the mount was stopped meanwhile')
    })
    await Promise.race([serving, ended])
  }

  // -------------------------------------------------------------- ending

  /** Asks the server to unmount and end. If it does not, calls `abort`. */
  async stop(): Promise<void> {
    if (this.#state === 'keeping') {
      this.#state = 'stopping'
      this.#next?.kill()
      this.#server.ask('stop')
      const limit = setTimeout(() => void this.abort(), STOP_MS_MAX)
      await this.ended
      clearTimeout(limit)
    }
    await this.ended
  }

  /** Kills the server and unmounts: waiting callers get ENOTCONN. Resolves when everything has ended. */
  async abort(): Promise<void> {
    if (this.#state !== 'ended') {
      this.#state = 'stopping'
      this.#mounted.close()
      this.#next?.kill()
      this.#server.kill()
      await this.#server.ended
      await this.#finish('stopped')
    }
    await this.ended
  }

  async #finish(reason: KeeperEnd): Promise<void> {
    if (this.#state === 'ended') return
    this.#state = 'ended'
    // This closes the last descriptor, so waiting callers get ENOTCONN. A mount without a server is unmounted at once.
    this.#mounted.close()
    this.#next?.kill()
    await this.#next?.ended
    // If this fails, the next mount at this path unmounts it.
    if (countMounts(this.path) > 0) await unmount(this.path, 'cut').catch(() => {})
    this.#end(reason)
  }
}

async function withTimeout(event: Promise<void>, msMax: number): Promise<void> {
  const timeout = new AbortController()
  const late = pause(msMax, undefined, { signal: timeout.signal, ref: false }).then(() => {
    throw new Error(`the server was not ready within ${msMax / 1000} s`)
  })
  late.catch(() => {})
  try {
    await Promise.race([event, late])
  } finally {
    timeout.abort()
  }
}
