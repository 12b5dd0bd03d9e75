/** A Node program that exits with its parent. Both exchange messages on a channel, which is closed however the parent exits. */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, renameSync, statSync } from 'node:fs'

/** A larger file is renamed, and replaces the previous one. */
const LOG_BYTES_MAX = 16 << 20
const CHECK_MS = 1000

/** Opens the log file of a process for appending. */
export function openLog(path: string): number {
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > LOG_BYTES_MAX) renameSync(path, `${path}.1`)
  return openSync(path, 'a', 0o600)
}

/** Detects a hung process. It counts checks instead of time, so that a pause of this process is not blamed on the other. */
export class HangDetector {
  #silentMs = 0

  reset(): void {
    this.#silentMs = 0
  }

  /** Counts one check. @returns the time since the last reset if that exceeds `msMax`, and then starts over */
  check(intervalMs: number, msMax: number): number | undefined {
    const silentMs = this.#silentMs + intervalMs
    this.#silentMs = silentMs > msMax ? 0 : silentMs
    return silentMs > msMax ? silentMs : undefined
  }
}

export interface ChildOptions<FromChild> {
  /** The arguments of Node: its options, the path of the program, and the program's arguments. Send secrets as messages. */
  readonly args: readonly string[]
  /** A command that executes Node, such as `setpriv` with its options. */
  readonly wrapper?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
  /** The file for its output. Default: the stderr of this process. */
  readonly log?: string
  /** The encoding of messages. Default: JSON. `advanced` also carries buffers and maps. */
  readonly serialization?: 'advanced'
  /** The child is killed when it sends no message for longer. */
  readonly silentMsMax?: number
  readonly onMessage: (message: FromChild) => void
}

export interface ExitReason {
  /** false: it could not be started. */
  readonly hasRun: boolean
  /** The signal, `status N`, or the error of the start. */
  readonly how: string
}

export interface Child<ToChild> {
  readonly pid: number | undefined
  /** Resolves after its last message. */
  readonly exited: Promise<ExitReason>
  /** Sends a message, or drops it if the child has exited. */
  send(message: ToChild): void
  kill(): void
}

/** Returns the predicate of a sentence about the process. */
export const describeExit = ({ hasRun, how }: ExitReason, log: string): string =>
  hasRun ? `has ended (${how}): see ${log}` : `cannot be started: ${how}`

/** Starts a program that calls `connectToParent`. @throws Error when the log cannot be opened */
export function startChild<ToChild extends object, FromChild>(options: ChildOptions<FromChild>): Child<ToChild> {
  const { wrapper = [], env, log, serialization, silentMsMax, onMessage } = options
  const [program = '', ...args] = [...wrapper, process.execPath, ...options.args]
  const output = log === undefined ? 2 : openLog(log)
  let child: ChildProcess
  try {
    child = spawn(program, args, { env, serialization, stdio: ['ignore', output, output, 'ipc'] })
  } finally {
    if (log !== undefined) closeSync(output)
  }
  const kill = (): void => void child.kill('SIGKILL')
  const hang = new HangDetector()
  const checks = silentMsMax && setInterval(() => hang.check(CHECK_MS, silentMsMax) && kill(), CHECK_MS).unref()
  child.on('message', (message) => {
    hang.reset()
    onMessage(message as FromChild)
  })
  const exited = new Promise<ExitReason>((resolve) => {
    child.on('error', ({ message }) => child.pid === undefined && resolve({ hasRun: false, how: message }))
    child.once('close', (status, signal) => resolve({ hasRun: true, how: signal ?? `status ${status}` }))
  })
  void exited.then(() => clearInterval(checks))
  return { pid: child.pid, exited, kill, send: (message) => void (child.connected && child.send(message, () => {})) }
}

/**
 * Receives the parent's messages, including those sent before this call.
 * @param onParentExit must end this process
 * @param lineEnd only for a parent of an earlier release, which uses lines of JSON on stdin and stdout
 * @returns a function that sends a message, and calls back when the process may exit without losing it
 */
export function connectToParent<ToChild, FromChild>(
  onMessage: (message: ToChild) => void,
  onParentExit: () => void = () => process.exit(0),
  lineEnd = '\n',
): (message: FromChild, onSent?: () => void) => void {
  // A region that keeps running while this release is installed starts its children without a channel.
  if (process.send === undefined) {
    const lines = process.getBuiltinModule('node:readline').createInterface({ input: process.stdin })
    lines.on('line', (line) => onMessage(JSON.parse(line))).once('close', onParentExit)
    process.stdout.on('error', onParentExit)
    return (message, onSent) => void process.stdout.write(JSON.stringify(message) + lineEnd, () => onSent?.())
  }
  process.on('message', (message) => onMessage(message as ToChild))
  // The parent may have exited while this program was loading.
  if (process.connected) process.once('disconnect', onParentExit)
  else onParentExit()
  return (message, onSent) => void process.send?.(message, undefined, undefined, () => onSent?.())
}
