/**
 * A real Kubernetes of one node, with its own namespaces, root and cgroups, and no route out. It changes no setting of the machine:
 * `node-root.sh` and `node.sh` keep the kubelet and kube-proxy from that.
 */
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { socketFrom } from '../../../src/ipc/tcp-options.ts'
import { whenWeEnd } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import { Namespace, namespaceProblem } from '../hosts/namespace.ts'
import { missingProgram } from '../packaging/debian-root.ts'
import { installKubernetes } from './programs.ts'

const CHECKOUT = join(import.meta.dirname, '../../..')
const PATH = '/usr/sbin:/usr/bin:/programs/conda/bin'
const START_MS_MAX = 180_000
const REMOVE_SECONDS_MAX = 60
const RUN_MS_MAX = 900_000
const OWN_NAMESPACES = ['--mount', '--pid', '--ipc', '--cgroup']
/** Runs the command after `--` in the cgroups before it. */
const IN_CGROUPS = [
  'sh',
  '-ec',
  'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift; exec "$@"',
  'sh',
]

const ownCgroups = (): { readonly controller: string; readonly path: string }[] =>
  [...readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:(?:name=)?([^:]+):(.*)$/gm)].map(
    ([, controller, path]) => ({
      controller: controller!,
      path: path!,
    }),
  )

/** @returns why the node cannot run here; false if it can */
export const nodeProblem = (): string | false =>
  namespaceProblem() ??
  (missingProgram('micromamba', 'apt-get', 'ip', 'openssl') ||
    (ownCgroups().length === 0 && 'the test node needs cgroup v1'))

/** They are below this process's groups, so that its limits still apply. */
function createCgroups(): string[] {
  return ownCgroups().map(({ controller, path }) => {
    const group = join('/sys/fs/cgroup', controller, path, `borealis-kubernetes-${process.pid}`)
    mkdirSync(group)
    for (const file of controller === 'cpuset' ? ['cpuset.cpus', 'cpuset.mems'] : [])
      writeFileSync(join(group, file), readFileSync(join(group, '..', file)))
    return group
  })
}

/** @returns false while it has processes */
function removeCgroup(group: string): boolean {
  try {
    const below = readdirSync(group, { withFileTypes: true }).filter((each) => each.isDirectory())
    for (const { name } of below) removeCgroup(join(group, name))
    rmdirSync(group)
  } catch {}
  return !existsSync(group)
}

export class TestNode implements AsyncDisposable {
  /** The node's `/`, without its mounts. */
  readonly root: string
  readonly #resources: AsyncDisposableStack
  readonly #network: Namespace
  /** The start of the command lines that run on the node. */
  readonly prefix: readonly string[]

  private constructor(root: string, resources: AsyncDisposableStack, network: Namespace, prefix: readonly string[]) {
    this.root = root
    this.#resources = resources
    this.#network = network
    this.prefix = prefix
  }

  static async start(): Promise<TestNode> {
    const programs = await installKubernetes()
    await using resources = new AsyncDisposableStack()
    const directory = mkdtempSync(join(tmpdir(), 'borealis-kubernetes-'))
    const groups = createCgroups()
    const network = resources.adopt(await Namespace.create(), (each) => each.close())
    const remove = (): void => {
      // The node's first process takes all pods and mounts with it.
      network.signal('SIGKILL')
      for (let tries = 0; !groups.every(removeCgroup); tries++) {
        if (tries === REMOVE_SECONDS_MAX) throw new Error(`${groups[0]} is still in use`)
        execFileSync('sleep', ['1'])
      }
      rmSync(directory, { recursive: true, force: true })
    }
    resources.defer(remove)
    resources.adopt(whenWeEnd(remove), (cancel) => void cancel())
    const log = join(directory, 'node.log')
    const script = ['bash', join(import.meta.dirname, 'node-root.sh'), directory, programs, CHECKOUT, './node.sh']
    const first = ['unshare', ...OWN_NAMESPACES, '--fork', '--kill-child', ...script]
    const [program, ...args] = network.command([...IN_CGROUPS, ...groups, '--', ...first], '/')
    const output = openSync(log, 'a')
    const node = spawn(program, args, { env: { PATH }, stdio: ['ignore', output, output] })
    await once(node, 'spawn')
    const text = () => readFileSync(log, 'utf8')
    await until('the node is ready', () => /^ready$/m.test(text()) || node.exitCode !== null, START_MS_MAX, text)
    if (node.exitCode !== null) throw new Error(`the node has not started:\n${text()}`)
    const init = readFileSync(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8').trim()
    const enter = ['nsenter', `--target=${init}`, '--net', '--uts', ...OWN_NAMESPACES]
    const prefix = [...IN_CGROUPS, ...groups, '--', ...enter, 'env', '-i', `PATH=${PATH}`, 'HOME=/root']
    return new TestNode(join(directory, 'root'), resources.move(), network, prefix)
  }

  /** The checkout is at `/checkout`. @returns the output @throws an error with the standard error, unless the command succeeds */
  async run(command: readonly string[], input?: string): Promise<string> {
    const [program, ...args] = [...this.prefix, ...command]
    const running = promisify(execFile)(program!, args, { timeout: RUN_MS_MAX, maxBuffer: 64 << 20 })
    running.child.stdin?.on('error', () => {}).end(input)
    const { stdout } = await running.catch(({ stdout, stderr }) => {
      throw new Error(`${command.join(' ')}: ${stderr}${stdout}`)
    })
    return stdout.trim()
  }

  /** @param archive of `podman save` */
  async importImage(archive: string): Promise<void> {
    const [program, ...args] = [...this.prefix, 'ctr', '--namespace=k8s.io', 'images', 'import', '-']
    const [status] = await once(spawn(program!, args, { stdio: [openSync(archive, 'r'), 'ignore', 'inherit'] }), 'exit')
    if (status !== 0) throw new Error(`${archive} was not imported`)
  }

  /** Connects from the node, which reaches the IP addresses of Services and pods. */
  connect(host: string, port: number): Socket {
    using _ = this.#network.visit()
    return Object.assign(socketFrom('0.0.0.0'), { allowHalfOpen: false }).setNoDelay(true).connect({ host, port })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync()
  }
}
