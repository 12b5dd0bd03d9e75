/**
 * Keeps the descriptor of a mount open for a process that also uses the mounted files.
 *
 * A thread that waits for a dead server survives SIGKILL, and keeps all descriptors of its process open. If the mount's is among
 * them, the request is never aborted, and the process never exits. `MNT_FORCE` resolves that, but the agent cannot reach the mounts
 * of a user namespace, and dies too if its container is killed. So a child process holds the descriptor, and dies with our main thread.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync } from 'node:fs'
import { copyDescriptor } from '../system/process/copy-descriptor.ts'

const HELD_FD = 3

/** The id of a child that has exited may belong to another process. */
const copyFrom = ({ pid, exitCode, signalCode }: ChildProcess): number | undefined =>
  pid !== undefined && exitCode === null && signalCode === null ? copyDescriptor(pid, HELD_FD) : undefined

/** Closes `fd` in this process. @returns undefined if it must stay here */
function moveToHolder(fd: number): ChildProcess | undefined {
  // `cat` also exits if this process does so before the signal is set.
  const holder = spawn('setpriv', ['--pdeathsig', 'KILL', '--', 'cat'], {
    cwd: '/',
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore', fd],
  })
  holder.on('error', () => {}).unref()
  const copy = copyFrom(holder)
  if (copy === undefined) {
    if (holder.pid !== undefined) holder.kill('SIGKILL')
    return undefined
  }
  for (const each of [copy, fd]) closeSync(each)
  return holder
}

export class MountDescriptor {
  /** The descriptor or its holder; undefined once it is closed. */
  #place: number | ChildProcess | undefined

  /** Takes ownership of `fd`. */
  constructor(fd: number) {
    this.#place = moveToHolder(fd) ?? fd
  }

  /** Returns a descriptor that is valid until `scope` is disposed. @throws Error if it is closed, or its holder was killed */
  borrow(scope: DisposableStack): number {
    if (typeof this.#place === 'number') return this.#place
    const copy = this.#place && copyFrom(this.#place)
    if (copy === undefined)
      throw new Error("the process that held the mount's descriptor has exited, so the instance needs a reboot")
    return scope.adopt(copy, closeSync)
  }

  /** Does nothing if it is closed. */
  close(): void {
    if (typeof this.#place === 'number') closeSync(this.#place)
    else this.#place?.kill('SIGKILL')
    this.#place = undefined
  }
}
