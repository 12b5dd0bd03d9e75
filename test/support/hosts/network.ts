/**
 * Network namespaces as hosts, on a bridge that is in a namespace of its own. The machine's own network is not changed, and
 * several networks can exist at once. Hosts share the machine's files and process ids, but each has its own `/etc/hosts`.
 *
 *   describe('three hosts', { skip: await networkProblem() }, () => {
 *     const network = await Network.create(3)
 *     await network.host(2).run(['bin/borealis', 'status'], { env })
 *     await network.cut(network.host(2))
 */
import { type ChildProcess, execFile, type SpawnOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer, isIPv6, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { spliceTcp } from '../../../src/ipc/splice.ts'
import { SOCKET_OPTIONS, socketFrom } from '../../../src/ipc/tcp-options.ts'
import { messageOf } from '../../../src/system/user-error.ts'
import { whenWeEnd } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import { findIp, findTc } from './ip-program.ts'
import { Namespace, namespaceProblem } from './namespace.ts'

const RUN_MS_MAX = 120_000
/** No interface has this address. Packets for it are lost without an error, which is the harder case. */
const NOWHERE = '02:00:00:00:ff:ff'

export type AddressFamily = 'IPv4' | 'IPv6'

export interface RunOptions {
  readonly env?: NodeJS.ProcessEnv
  readonly cwd?: string
  readonly input?: string
  readonly timeout?: number
}

export async function runIn(
  namespace: Namespace,
  command: readonly string[],
  { input, cwd, ...options }: RunOptions = {},
) {
  const [program, ...args] = namespace.command(command, cwd)
  const running = promisify(execFile)(program, args, { timeout: RUN_MS_MAX, maxBuffer: 64 << 20, ...options })
  running.child.stdin?.on('error', () => {}).end(input)
  return (await running).stdout
}

export const ipIn = async (namespace: Namespace, lines: readonly string[]) =>
  runIn(namespace, [...(await findIp()), '-batch', '-'], { input: `${lines.join('\n')}\n` })

async function createSwitch(): Promise<Namespace> {
  const namespace = await Namespace.create()
  try {
    await ipIn(namespace, ['link add bridge0 type bridge', 'link set bridge0 up'])
    return namespace
  } catch (error) {
    await namespace.close()
    throw error
  }
}

/** The reason to skip tests that need a network; false if there is none. */
export async function networkProblem(): Promise<string | false> {
  const problem = namespaceProblem()
  if (problem !== undefined) return problem
  await findIp()
  try {
    const namespace = await createSwitch()
    await ipIn(namespace, ['link add one type veth peer name other']).finally(() => namespace.close())
    return false
  } catch (error) {
    return `the kernel has no bridges or virtual links: ${(error as { stderr?: string }).stderr?.trim() ?? messageOf(error)}`
  }
}

export class NetworkHost {
  /** `host-1`, which is also its host name. */
  readonly name: string
  readonly address: string
  /** The file that the host sees as `/etc/hosts`. */
  readonly hostsFile: string
  readonly #number: number
  readonly #switch: Namespace
  /** Hosts that do not get the packets of this one. */
  readonly #unreachable = new Set<NetworkHost>()
  readonly #all: readonly NetworkHost[]
  readonly #sockets = new Set<Socket>()
  readonly #forwarders: Server[] = []
  #namespace: Namespace | undefined

  constructor(number: number, folder: string, bridge: Namespace, all: readonly NetworkHost[], family: AddressFamily) {
    this.name = `host-${number}`
    this.address = family === 'IPv4' ? `10.66.0.${number}` : `fd66::a:${number}`
    this.hostsFile = join(folder, `${this.name}.hosts`)
    this.#number = number
    this.#switch = bridge
    this.#all = all
    writeFileSync(this.hostsFile, `127.0.0.1 localhost\n${this.address} ${this.name}\n`)
  }

  /** @throws Error while it is powered off */
  get namespace(): Namespace {
    if (this.#namespace === undefined) throw new Error(`${this.name} is powered off`)
    return this.#namespace
  }

  get #mac(): string {
    return `02:00:00:00:00:${this.#number.toString(16).padStart(2, '0')}`
  }

  /** @returns the output @throws the error of `execFile`, with `code`, `stdout` and `stderr`, unless the status is 0 */
  run(command: readonly string[], options?: RunOptions): Promise<string> {
    return runIn(this.namespace, command, options)
  }

  /** Runs commands of `ip`, such as `route add ...`. */
  ip(...lines: readonly string[]): Promise<string> {
    return ipIn(this.namespace, lines)
  }

  /** Limits the bandwidth of its link in both directions, until it is powered off. */
  async limitLink(megabits: number): Promise<void> {
    const tc = await findTc()
    const limit = `root tbf rate ${megabits}mbit burst 16kb latency 300ms`.split(' ')
    await runIn(this.#switch, [...tc, 'qdisc', 'replace', 'dev', `port${this.#number}`, ...limit])
    await this.run([...tc, 'qdisc', 'replace', 'dev', 'eth0', ...limit])
  }

  /** The bytes that it has received since it was powered on, with all headers. */
  async receivedBytes(): Promise<number> {
    return Number(/eth0:\s*(\d+)/.exec(await this.run(['cat', '/proc/net/dev']))?.[1])
  }

  /** The process ends with the network, and so do those that it starts. */
  spawn(command: readonly string[], options: SpawnOptions & { readonly cwd?: string } = {}): ChildProcess {
    const [program, ...args] = this.namespace.command(command, options.cwd)
    return spawn(program, args, options)
  }

  /** Connects as a program of this host would, to an IP address. Each direction is closed separately. */
  connect(address: string, port: number): Socket {
    const socket = this.namespace.inside(() => socketFrom(isIPv6(address) ? '::' : '0.0.0.0'))
    this.#sockets.add(socket)
    socket.on('error', () => socket.destroy()).once('close', () => this.#sockets.delete(socket))
    return socket.setNoDelay(true).connect({ host: address, port })
  }

  /**
   * Opens a port of 127.0.0.1 for the test's own clients, which then connect as programs of this host.
   * @param address a function is asked for each connection
   */
  async forward(address: string | (() => string), port: number): Promise<number> {
    const server = createServer(SOCKET_OPTIONS, (client) => {
      client.on('error', () => client.destroy())
      try {
        spliceTcp(client, this.connect(typeof address === 'string' ? address : address(), port))
      } catch {
        client.resetAndDestroy()
      }
    })
    this.#forwarders.push(server)
    await once(server.listen(0, '127.0.0.1').unref(), 'listening')
    return (server.address() as AddressInfo).port
  }

  pids(): number[] {
    return this.#namespace?.pids() ?? []
  }

  /** Suspends all its processes. Its kernel still answers; also cut the host off for a suspended machine. */
  freeze(): void {
    this.namespace.signal('SIGSTOP')
  }

  thaw(): void {
    this.namespace.signal('SIGCONT')
  }

  /** Kills all its processes at one moment. Its kernel closes their connections, and keeps their mounts. */
  async kill(): Promise<void> {
    this.freeze()
    this.namespace.signal('SIGKILL')
    await until(`the processes of ${this.name} are gone`, () => this.pids().length === 0)
  }

  /** Ends it without a packet to others. Its processes, connections and mounts are gone; its files stay. */
  async powerOff(): Promise<void> {
    const namespace = this.#namespace
    if (namespace === undefined) return
    this.freeze()
    await ipIn(this.#switch, [`link delete port${this.#number}`])
    await this.kill()
    this.#namespace = undefined
    for (const socket of this.#sockets) socket.destroy()
    await namespace.close()
  }

  /** Starts it without processes. Cuts stay as they were. */
  async powerOn(): Promise<void> {
    if (this.#namespace !== undefined) return
    const namespace = await Namespace.create()
    const port = `port${this.#number}`
    await this.#prepare(namespace, port).catch(async (error: unknown) => {
      await namespace.close()
      throw error
    })
    this.#namespace = namespace
  }

  async #prepare(namespace: Namespace, port: string): Promise<void> {
    const script = 'mount --bind "$1" /etc/hosts && echo "$2" >/proc/sys/kernel/hostname'
    await runIn(namespace, ['sh', '-c', script, 'sh', this.hostsFile, this.name])
    await ipIn(this.#switch, [
      `link add ${port} type veth peer name eth0 address ${this.#mac} netns ${namespace.pid}`,
      `link set ${port} master bridge0 up`,
    ])
    // Without `nodad`, an IPv6 address cannot be used for a second.
    const options = isIPv6(this.address) ? ' nodad' : ''
    const link = ['link set lo up', `address add ${this.address}/16 dev eth0${options}`, 'link set eth0 up']
    await ipIn(namespace, [...link, ...this.#neighbours()])
  }

  #neighbours(): string[] {
    const macOf = (other: NetworkHost): string => (this.#unreachable.has(other) ? NOWHERE : other.#mac)
    return this.#all
      .filter((other) => other !== this)
      .map((other) => `neighbour replace ${other.address} lladdr ${macOf(other)} nud permanent dev eth0`)
  }

  /** Decides whether the packets of this host arrive at others. */
  async setReachable(others: readonly NetworkHost[], isReachable: boolean): Promise<void> {
    for (const other of others) {
      if (isReachable) this.#unreachable.delete(other)
      else this.#unreachable.add(other)
    }
    if (this.#namespace !== undefined) await this.ip(...this.#neighbours())
  }

  async close(): Promise<void> {
    for (const server of this.#forwarders) server.close()
    await this.powerOff()
  }
}

export class Network {
  readonly hosts: readonly NetworkHost[]
  /** The namespace of the bridge, in which `port1` leads to `host-1`. */
  readonly switch: Namespace
  readonly #removeFolder: () => void

  private constructor(count: number, bridge: Namespace, family: AddressFamily) {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-network-'))
    const remove = (): void => rmSync(folder, { recursive: true, force: true })
    const forget = whenWeEnd(remove)
    const hosts: NetworkHost[] = []
    for (let number = 1; number <= count; number++) hosts.push(new NetworkHost(number, folder, bridge, hosts, family))
    this.hosts = hosts
    this.switch = bridge
    this.#removeFolder = () => {
      forget()
      remove()
    }
  }

  /** @param count up to 254. A machine outside of the region is one more host on which no region runs */
  static async create(count: number, family: AddressFamily = 'IPv4'): Promise<Network> {
    const network = new Network(count, await createSwitch(), family)
    await Promise.all(network.hosts.map((host) => host.powerOn()))
    return network
  }

  /** @param number from 1 */
  host(number: number): NetworkHost {
    const host = this.hosts[number - 1]
    if (host === undefined) throw new Error(`there is no host ${number}`)
    return host
  }

  /** Separates these hosts from all others. They still reach each other. */
  async cut(...hosts: readonly NetworkHost[]): Promise<void> {
    const others = this.hosts.filter((host) => !hosts.includes(host))
    await Promise.all([this.cutOneWay(hosts, others), this.cutOneWay(others, hosts)])
  }

  /** Drops the packets in one direction. */
  async cutOneWay(from: readonly NetworkHost[], to: readonly NetworkHost[]): Promise<void> {
    await Promise.all(from.map((host) => host.setReachable(to, false)))
  }

  /** Ends all cuts. */
  async heal(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.setReachable(this.hosts, true)))
  }

  /** Kills all processes of all hosts. */
  async close(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.close()))
    await this.switch.close()
    this.#removeFolder()
  }
}
