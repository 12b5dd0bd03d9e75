/**
 * A process that outlives the region: the next region finds it by its identity in the process list, and reaches it by its
 * control socket (`system/control-socket.ts`). It makes no difference whether this region started or adopted it.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { connectLocally } from '../../system/local-stream.ts'
import { identify, isAlive, type ProcessIdentity } from '../../system/process/process-identity.ts'
import { openLog } from '../../system/process/process-log.ts'

export interface DaemonConnection {
  readonly socket: string
  readonly onMessage: (message: unknown) => void
  /** Called once, when the process has ended. */
  readonly onGone: (reason: string) => void
}

/** The process may be about to listen, or the connection broke. */
const CONNECT_PAUSE_MS = 10
/** The interval for checking a process that is not a child of ours. Usually the end of its connection is noticed earlier. */
const WATCH_MS = 100

export class Daemon {
  readonly identity: ProcessIdentity
  /** Resolves when it has ended. */
  readonly gone: Promise<void>
  readonly #connection: DaemonConnection
  readonly #resolveGone: () => void
  readonly #watch: NodeJS.Timeout | undefined
  #socket: Socket | undefined
  #state: 'running' | 'ended' | 'disconnected' = 'running'
  /** Messages from before there was a connection. */
  #unsent: string[] = []
  #reconnecting: NodeJS.Timeout | undefined

  private constructor(identity: ProcessIdentity, connection: DaemonConnection, isChild: boolean) {
    this.identity = identity
    this.#connection = connection
    const { promise, resolve } = Promise.withResolvers<void>()
    this.gone = promise
    this.#resolveGone = resolve
    // The end of a child is reported by an event.
    this.#watch = isChild ? undefined : setInterval(() => this.#checkAlive(), WATCH_MS).unref()
    this.#connect()
  }

  /** @param identity of a process that runs already */
  static adopt(identity: ProcessIdentity, connection: DaemonConnection): Daemon {
    return new Daemon(identity, connection, false)
  }

  /** @param input for its standard input @throws Error when it cannot be started */
  static async start(
    command: readonly [string, ...string[]],
    logPath: string,
    connection: DaemonConnection,
    input?: string,
  ): Promise<Daemon> {
    const [program, ...args] = command
    const log = openLog(logPath)
    let child: ChildProcess
    try {
      // It has a session of its own, so that it does not get signals to our process group.
      child = spawn(program, args, {
        stdio: [input === undefined ? 'ignore' : 'pipe', log, log],
        detached: true,
        cwd: '/',
      })
      await once(child, 'spawn')
    } finally {
      closeSync(log)
    }
    child.stdin?.on('error', () => {})
    child.stdin?.end(input)
    return Daemon.ofChild(child, connection)
  }

  /** @param child a child process that continues to run when we end */
  static ofChild(child: ChildProcess, connection: DaemonConnection): Daemon {
    child.unref()
    // A process id is not used again before the parent has waited for the child.
    const identity = identify(child.pid as number) ?? { pid: child.pid as number, started: 'ended' }
    const daemon = new Daemon(identity, connection, true)
    child.once('exit', (status, signal) =>
      daemon.#onEnd(signal === null ? `it ended with status ${status}` : `it was ended by ${signal}`),
    )
    return daemon
  }

  #connect(): void {
    let socket: Socket
    try {
      socket = connectLocally(this.#connection.socket)
    } catch {
      this.#reconnect()
      return
    }
    socket.unref()
    socket.on('error', () => socket.destroy())
    this.#socket = socket
    for (const line of this.#unsent.splice(0)) socket.write(line)
    createInterface({ input: socket })
      .on('line', (line) => this.#onLine(line))
      .on('error', () => {})
    socket.once('close', () => {
      if (this.#socket === socket) this.#socket = undefined
      this.#reconnect()
    })
  }

  #reconnect(): void {
    this.#checkAlive()
    if (this.#state === 'running') this.#reconnecting = setTimeout(() => this.#connect(), CONNECT_PAUSE_MS).unref()
  }

  #onLine(line: string): void {
    let message: unknown
    try {
      message = JSON.parse(line)
    } catch {
      return
    }
    this.#connection.onMessage(message)
  }

  #checkAlive(): void {
    if (!isAlive(this.identity)) this.#onEnd('it ended')
  }

  #onEnd(reason: string): void {
    if (this.#state !== 'running') return
    this.#state = 'ended'
    clearInterval(this.#watch)
    clearTimeout(this.#reconnecting)
    // Its last messages may not have been read yet.
    const finish = (): void => {
      this.#socket?.destroy()
      this.#connection.onGone(reason)
      this.#resolveGone()
    }
    if (this.#socket === undefined) finish()
    else {
      const late = setTimeout(finish, CONNECT_PAUSE_MS)
      this.#socket.once('close', () => {
        clearTimeout(late)
        setImmediate(finish)
      })
    }
  }

  send(message: object): void {
    const line = `${JSON.stringify(message)}\n`
    if (this.#socket === undefined) this.#unsent.push(line)
    else this.#socket.write(line)
  }

  signal(name: NodeJS.Signals): void {
    if (!isAlive(this.identity)) return
    try {
      process.kill(this.identity.pid, name)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }

  /** The process continues to run. */
  disconnect(): void {
    this.#state = 'disconnected'
    clearInterval(this.#watch)
    clearTimeout(this.#reconnecting)
    this.#socket?.destroy()
  }
}
