/**
 * Starts a program whose connections this process decides. A seccomp filter is inherited and permanent, so a child installs it,
 * and then becomes the program. That child can be started ahead of time.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, writeSync } from 'node:fs'
import { release } from 'node:os'
import { join } from 'node:path'
import { cString, errorName, libc, libcFailure } from '../../system/libc.ts'
import { isAlive } from '../../system/process/processes.ts'
import { ReadableWatch } from '../../system/readable-watch.ts'
import { descriptorChannel, receiveDescriptors, sendDescriptors } from '../descriptors.ts'
import { type ConnectPolicy, serveConnects } from './broker.ts'
import { isUntraceable, NOT_TRACEABLE } from './caller.ts'
import { type Launch, STATUS_REFUSED, TRACEABLE } from './launch-protocol.ts'

const PROGRAM = join(import.meta.dirname, 'launcher-main.ts')
/** Earlier kernels do not report that a filter has no more processes. */
const LINUX_MIN = { major: 5, minor: 9 }
const MFD_CLOEXEC = 1

/** The kernel or a container does not allow the mechanism. */
export interface Unsupported {
  readonly problem: string
}

interface LauncherOptions {
  /** Whether the program gets its own session. */
  readonly detached: boolean
  /** Whether another child of this process may trace the program (`tracer.ts`). */
  readonly isTraceable?: boolean
}

export interface Launched {
  readonly child: ChildProcess
  /** Resolves when the program and all its descendants have exited. */
  readonly served: Promise<void>
}

function isKernelTooOld(): boolean {
  const [major = 0, minor = 0] = release().split(/\D/).map(Number)
  return major < LINUX_MIN.major || (major === LINUX_MIN.major && minor < LINUX_MIN.minor)
}

/** @throws Error if the launcher has crashed, which must not turn isolation off */
function explainExit({ exitCode, signalCode }: ChildProcess): Unsupported {
  if (signalCode === 'SIGSYS') return { problem: 'a system call filter forbids seccomp' }
  if (exitCode === null || exitCode <= STATUS_REFUSED)
    throw new Error(`the launcher has exited (${signalCode ?? `status ${exitCode}`})`)
  const error = errorName(exitCode - STATUS_REFUSED)
  return error === 'EBUSY'
    ? { problem: 'seccomp notifications are already in use, by a container, a sandbox or borealis exec' }
    : { problem: `the kernel or the container does not allow seccomp notifications (${error})` }
}

/** @returns undefined if the launcher has exited */
async function receiveListener(channel: number): Promise<number | undefined> {
  const readable = Promise.withResolvers<void>()
  const watch = new ReadableWatch(channel, readable.resolve)
  watch.start()
  await readable.promise
  watch.close()
  try {
    return receiveDescriptors(channel)[0]
  } catch {
    return undefined
  }
}

export class Launcher {
  readonly #child: ChildProcess
  readonly #channel: number
  readonly #listener: number

  private constructor(child: ChildProcess, channel: number, listener: number) {
    this.#child = child
    this.#channel = channel
    this.#listener = listener
  }

  /** Call either `launch` or `discard` on the result. */
  static async start({ detached, isTraceable = false }: LauncherOptions): Promise<Launcher | Unsupported> {
    if (isKernelTooOld()) return { problem: `Linux ${release()} is older than ${LINUX_MIN.major}.${LINUX_MIN.minor}` }
    const { ours, theirs } = descriptorChannel()
    const { NODE_COMPILE_CACHE, LD_LIBRARY_PATH } = process.env
    const env = { NODE_COMPILE_CACHE, LD_LIBRARY_PATH }
    const args = isTraceable ? [PROGRAM, TRACEABLE] : [PROGRAM]
    const child = spawn(process.execPath, args, { detached, env, stdio: ['ignore', 'ignore', 'ignore', theirs] })
    closeSync(theirs)
    const exited = once(child, 'exit')
    exited.catch(() => {})
    const listener = await receiveListener(ours)
    if (listener === undefined) {
      closeSync(ours)
      await exited
      return explainExit(child)
    }
    const launcher = new Launcher(child, ours, listener)
    if (!isUntraceable(child.pid!) || !launcher.isAlive) return launcher
    launcher.discard()
    return { problem: NOT_TRACEABLE }
  }

  get pid(): number {
    return this.#child.pid!
  }

  get isAlive(): boolean {
    const { exitCode, signalCode, pid } = this.#child
    return exitCode === null && signalCode === null && isAlive(pid!)
  }

  /** @param descriptors the program's standard streams, and at most one more. They stay open in this process. */
  launch(launch: Launch, descriptors: readonly number[], policy: ConnectPolicy): Launched {
    const served = serveConnects(this.#listener, policy)
    const file = libc.memfd_create(cString('launch'), MFD_CLOEXEC)
    try {
      if (file < 0) throw libcFailure('memfd_create')
      writeSync(file, JSON.stringify(launch), 0)
      sendDescriptors(this.#channel, [file, ...descriptors])
      return { child: this.#child, served }
    } finally {
      if (file >= 0) closeSync(file)
      closeSync(this.#channel)
    }
  }

  discard(): void {
    this.#child.kill('SIGKILL')
    closeSync(this.#channel)
    closeSync(this.#listener)
  }
}
