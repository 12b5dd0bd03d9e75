/** Mounts file systems for tests: mount points, server processes, and whether this machine permits mounting. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { countMounts, tryMounting, unmountHere } from '../../../src/fuse/real-mount.ts'

export const SERVER = join(import.meta.dirname, 'fuse-server.ts')

const HOST_MOUNT =
  'mount --internal-only -t fuse -o fd=3,rootmode=40000,user_id=$(id -u),group_id=$(id -g) none "$0" 3<>/dev/fuse ' +
  '&& umount --internal-only --lazy "$0"'

/** The command that mounts and unmounts with the programs of the machine. */
export const hostMountCommand = (path: string): [string, ...string[]] => ['sh', '-c', HOST_MOUNT, path]

/**
 * Tests are only skipped if the machine does not permit mounting.
 * @throws Error if its own programs can mount: then the code under test is at fault
 */
export function checkHostCannotMount(command: readonly string[], reason: string): void {
  const [program = '', ...args] = command
  if (spawnSync(program, args, { stdio: 'ignore' }).status === 0)
    throw new Error(`the machine's mount program can mount here, but Borealis cannot: ${reason}`)
}

/**
 * @returns why this machine does not permit mounting; undefined if it does @throws Error if only Borealis cannot mount
 */
export function whyNoMount(): string | undefined {
  const place = mkdtempSync(join(tmpdir(), 'borealis-fuse-'))
  try {
    tryMounting(place)
    return undefined
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error)
    checkHostCannotMount(hostMountCommand(place), reason)
    return reason
  } finally {
    rmSync(place, { recursive: true })
  }
}

/** A mount point and a folder for related files. Disposing of it unmounts and removes both. */
export class Place implements Disposable {
  readonly root = mkdtempSync(join(tmpdir(), 'borealis-fuse-'))
  readonly path = join(this.root, 'mounted')

  constructor() {
    // Engines on the mount run as another user, which must be able to enter this folder.
    chmodSync(this.root, 0o711)
    mkdirSync(this.path)
  }

  /** The path of a file next to the mount point. */
  beside(name: string): string {
    return join(this.root, name)
  }

  get mounts(): number {
    return countMounts(this.path)
  }

  [Symbol.dispose](): void {
    for (let mounts = this.mounts; mounts > 0; mounts--) unmountHere(this.path)
    rmSync(this.root, { recursive: true, force: true })
  }
}

export interface ServerEnd {
  readonly status: number | null
  readonly signal: NodeJS.Signals | null
  /** The counters of the server, if it ended in order. */
  readonly counts: Readonly<Record<string, unknown>> | undefined
}

/** A server process and its output. */
export class ServerProcess implements AsyncDisposable {
  readonly child: ChildProcess
  readonly lines: string[] = []
  readonly ended: Promise<ServerEnd>
  readonly #ready = Promise.withResolvers<void>()

  constructor(child: ChildProcess) {
    this.child = child
    const keep = (line: string) => {
      this.lines.push(line)
      if (line === 'ready') this.#ready.resolve()
    }
    if (child.stdout !== null) createInterface({ input: child.stdout }).on('line', keep)
    if (child.stderr !== null) createInterface({ input: child.stderr }).on('line', keep)
    this.ended = once(child, 'close').then(([status, signal]) => {
      this.#ready.reject(new Error(this.lines.join('\n')))
      const last = this.lines.findLast((line) => line.startsWith('{'))
      return { status, signal, counts: last === undefined ? undefined : JSON.parse(last) } as ServerEnd
    })
    this.#ready.promise.catch(() => {})
  }

  /** @throws Error with the output of the server, if it ended */
  async ready(): Promise<this> {
    await this.#ready.promise
    return this
  }

  async end(signal: NodeJS.Signals = 'SIGTERM'): Promise<ServerEnd> {
    this.child.kill(signal)
    return this.ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.child.kill('SIGKILL')
    await this.ended
  }
}

export const startServer = (path: string, ...args: readonly string[]): Promise<ServerProcess> =>
  new ServerProcess(spawn(process.execPath, [SERVER, path, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })).ready()

export interface Finished {
  readonly status: number | null
  readonly signal: NodeJS.Signals | null
  readonly output: string
}

/**
 * Runs a program to its end without blocking this thread. A shell changes to its folder: Node would block until the
 * child has done so, but this process may serve that folder.
 */
export async function runProgram(
  program: string,
  args: readonly string[],
  {
    cwd,
    ...options
  }: {
    readonly cwd?: string
    readonly env?: NodeJS.ProcessEnv
    readonly uid?: number
    readonly gid?: number
  } = {},
): Promise<Finished> {
  const [command, ...rest] =
    cwd === undefined ? [program, ...args] : ['/bin/sh', '-c', 'cd "$0" && exec "$@"', cwd, program, ...args]
  const child = spawn(command, rest, { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  child.stdout.on('data', (text) => {
    output += text
  })
  child.stderr.on('data', (text) => {
    output += text
  })
  const [status, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null]
  return { status, signal, output }
}

/** Whether a program is installed. */
export const hasProgram = async (program: string): Promise<boolean> =>
  (await runProgram('/bin/sh', ['-c', `command -v ${program}`])).status === 0
