/**
 * A network, a table of mounts and a host name of their own. They have no name on the machine: a shell holds them, which kills
 * all processes in them and ends when its input closes. So nothing remains of them, even if the test is killed.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readdirSync, readlinkSync } from 'node:fs'
import type { Socket } from 'node:net'
import { ffi } from '../../../src/system/libc.ts'

const UNSHARE = ['--net', '--mount', '--uts']
const CLONE_NEWNET = 0x4000_0000
const { setns } = ffi.dlopen('libc.so.6', { setns: { return: 'i32', arguments: ['i32', 'i32'] } }).functions

/** Processes may start others while they are being killed, so the search is repeated. */
const HOLDER = `
echo; read -r _
for round in 1 2 3; do
  for process in /proc/[0-9]*; do
    [ "$process" != /proc/$$ ] && [ "$process/ns/net" -ef /proc/$$/ns/net ] && kill -KILL "\${process#/proc/}"
  done
done 2>/dev/null`

/** The reason why this process cannot create namespaces; undefined if it can. */
export function namespaceProblem(): string | undefined {
  const { error, status, stderr } = spawnSync('unshare', [...UNSHARE, 'nsenter', '--version'], { encoding: 'utf8' })
  return status === 0 ? undefined : `network namespaces cannot be created: ${error?.message ?? stderr.trim()}`
}

function networkOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`)
  } catch {
    return undefined
  }
}

/** Also closes the descriptor. */
function enter(fd: number): void {
  const result = setns(fd, CLONE_NEWNET)
  closeSync(fd)
  if (result !== 0) throw new Error('setns failed')
}

export class Namespace {
  readonly pid: number
  readonly #holder: ChildProcess

  private constructor(holder: ChildProcess) {
    this.#holder = holder
    this.pid = holder.pid as number
  }

  static async create(): Promise<Namespace> {
    // It has a session of its own, so that it outlives signals to the test's process group.
    const holder = spawn('unshare', [...UNSHARE, 'sh', '-c', HOLDER], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    await once(holder.stdout, 'readable')
    if (holder.stdout.read() === null) throw new Error('a namespace could not be created')
    holder.stdout.destroy()
    holder.unref()
    ;(holder.stdin as Socket).unref()
    return new Namespace(holder)
  }

  /** The command line that runs a command inside. The command keeps the id of the process. */
  command(command: readonly string[], cwd = process.cwd()): [string, ...string[]] {
    return ['nsenter', '--target', `${this.pid}`, ...UNSHARE, 'env', '--chdir', cwd, ...command]
  }

  /** Moves this thread into the network, until the result is disposed of. Its new sockets and processes stay there. */
  visit(): Disposable {
    const own = openSync('/proc/thread-self/ns/net', 'r')
    enter(openSync(`/proc/${this.pid}/ns/net`, 'r'))
    return { [Symbol.dispose]: () => enter(own) }
  }

  /** Calls `create` inside of the network. Sockets that it creates before it returns stay there. */
  inside<T>(create: () => T): T {
    using _ = this.visit()
    return create()
  }

  /** The ids of its processes, without the shell that holds it. */
  pids(): number[] {
    const network = networkOf(this.pid)
    const all = network === undefined ? [] : readdirSync('/proc').map(Number)
    return all.filter((pid) => pid > 0 && pid !== this.pid && networkOf(pid) === network)
  }

  /** Sends a signal to each of its processes, also to those that are started meanwhile. */
  signal(name: NodeJS.Signals): void {
    const done = new Set<number>()
    for (let pids = this.pids(); pids.length > 0; pids = this.pids().filter((pid) => !done.has(pid))) {
      for (const pid of pids) {
        done.add(pid)
        try {
          process.kill(pid, name)
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
        }
      }
    }
  }

  async close(): Promise<void> {
    const holder = this.#holder
    if (holder.exitCode !== null || holder.signalCode !== null) return
    holder.ref()
    holder.stdin?.end()
    await once(holder, 'exit')
  }
}
