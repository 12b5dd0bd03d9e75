/** Real members of etcd on loopback, each with a home that has its membership and credentials. */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { etcdArguments } from '../../../src/host/etcd/etcd-options.ts'
import { ETCD_ENVIRONMENT, installCurrentEtcd, unpackEtcd, unpackedEtcd } from '../../../src/host/etcd/etcd-program.ts'
import { debianEtcd } from '../../../src/host/etcd/etcd-sources.ts'
import { createHome, type Home, homeAt } from '../../../src/host/home/home.ts'
import { etcdClientUrl, etcdPeerUrl, type Machine } from '../../../src/host/peers/machine.ts'
import { peerFiles, writeCredentials, writeMembership } from '../../../src/host/peers/membership.ts'
import { openEtcd } from '../../../src/host/peers/open-etcd.ts'
import { createAuthority, issuePeer } from '../../../src/system/crypto/certificates.ts'
import { type EtcdClient, EtcdError } from '../../../src/system/etcd/etcd-client.ts'
import { until } from '../harness/waiting.ts'

export interface TestHost {
  readonly home: Home
  readonly machine: Machine
}

const CACHE = join(import.meta.dirname, '../../../node_modules/.cache/borealis')
let program: Promise<string> | undefined

/** Installs etcd once for all tests, if the machine has none. Give the path to regions as `BOREALIS_ETCD`. */
export function testEtcdProgram(): Promise<string> {
  program ??= installCurrentEtcd(CACHE).then(({ path }) => path)
  return program
}

/** Installs the etcd of a suite of Debian: 3.4.23 from `bookworm`, 3.5.16 from `trixie`, a current one from `sid`. */
export async function debianEtcdProgram(name: 'bookworm' | 'trixie' | 'sid'): Promise<string> {
  const root = join(CACHE, `etcd-${name}`)
  if (!existsSync(unpackedEtcd(root))) await unpackEtcd(root, debianEtcd(name), () => undefined)
  return unpackedEtcd(root)
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch {
    return false
  }
  await new Promise((resolve) => server.close(resolve))
  return true
}

/** The first of `count` free ports. They are below those of outgoing connections, so they stay free during a restart. */
async function freePorts(count: number): Promise<number> {
  for (;;) {
    const first = randomInt(12_000, 30_000)
    const free = await Promise.all(Array.from({ length: count }, (_, i) => isFree(first + i)))
    if (!free.includes(false)) return first
  }
}

/** Creates the homes of `count` managers in `folder`. Nothing runs. */
export async function createTestHosts(folder: string, count: number): Promise<TestHost[]> {
  const validity = { nowMs: Date.now(), days: 1 }
  const authority = createAuthority('hosts of a test', validity)
  const firstPort = await freePorts(3 * count)
  const machines = Array.from({ length: count }, (_, i): Machine => {
    const place = { zone: 'abc'[i % 3] as string, address: '127.0.0.1', port: firstPort + 3 * i }
    return { name: `host-${i + 1}`, ...place, isManager: true, state: 'active' }
  })
  return machines.map((machine) => {
    const home = homeAt(join(folder, machine.name))
    createHome(home)
    const certified = issuePeer(authority, [machine.name, machine.address], validity)
    writeCredentials(home, { ...certified, authorityCertificate: authority.certificate })
    writeFileSync(peerFiles(home).authorityKey, authority.key)
    writeMembership(home, { version: 1, self: machine.name, machines })
    return { home, machine }
  })
}

export class EtcdCluster {
  readonly hosts: readonly TestHost[]
  readonly #folder: string
  readonly #processes = new Map<number, ChildProcess>()
  readonly #clients: EtcdClient[] = []
  readonly #options: readonly string[]

  private constructor(folder: string, hosts: readonly TestHost[], options: readonly string[]) {
    this.#options = options
    this.#folder = folder
    this.hosts = hosts
  }

  /** Resolves when every member answers. @param options of etcd, which replace those of Borealis */
  static async start(count: 1 | 3 = 1, options: readonly string[] = []): Promise<EtcdCluster> {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-etcd-'))
    const cluster = new EtcdCluster(folder, await createTestHosts(folder, count), options)
    try {
      await Promise.all(cluster.hosts.map((_, index) => cluster.startMember(index)))
    } catch (error) {
      await cluster.close()
      throw error
    }
    return cluster
  }

  home(index = 0): Home {
    return (this.hosts[index] as TestHost).home
  }

  /** A new client on a host. It is closed with the cluster. */
  client(index = 0): EtcdClient {
    const client = openEtcd(this.home(index))
    this.#clients.push(client)
    return client
  }

  /** Resolves when the member has a leader, so start enough members for a quorum at the same time. */
  async startMember(index: number): Promise<void> {
    const { home, machine } = this.hosts[index] as TestHost
    const members = this.hosts.map((each) => ({ name: each.machine.name, peerUrl: etcdPeerUrl(each.machine) }))
    const command = [
      await testEtcdProgram(),
      ...etcdArguments(home, machine, { state: 'new', members }),
      ...this.#options,
    ]
    const env = { PATH: process.env.PATH, ...ETCD_ENVIRONMENT }
    this.#processes.set(index, spawn('setpriv', ['--pdeathsig', 'KILL', ...command], { stdio: 'ignore', env }))
    await until(`etcd of ${machine.name}`, async () => (await this.#status(index))?.leader, 60_000)
  }

  async killMember(index: number): Promise<void> {
    const child = this.#processes.get(index)
    this.#processes.delete(index)
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }

  /** A frozen member accepts connections and answers nothing. */
  freezeMember(index: number): void {
    this.#processes.get(index)?.kill('SIGSTOP')
  }

  thawMember(index: number): void {
    this.#processes.get(index)?.kill('SIGCONT')
  }

  /** The index of the leader. */
  async leader(): Promise<number> {
    return until('a leader of etcd', async () => {
      const statuses = await Promise.all(this.hosts.map((_, index) => this.#status(index)))
      const index = statuses.findIndex((each) => each !== undefined && each.leader === each.id)
      return index >= 0 && index
    })
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all([...this.#processes.keys()].map((index) => this.killMember(index)))
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async #status(index: number) {
    const { home, machine } = this.hosts[index] as TestHost
    const client = openEtcd(home)
    const status = await client.status(etcdClientUrl(machine), { timeoutMs: 2000 }).catch(() => undefined)
    client.close()
    return status
  }
}

/** Writes until etcd has reached its quota. @param keyOf returns the same key to fill it with history */
export async function fillEtcd(etcd: EtcdClient, keyOf: (write: number) => string): Promise<void> {
  for (let write = 0; ; write++) {
    try {
      await etcd.txn({ apply: [{ put: keyOf(write), value: Buffer.alloc(256 << 10) }] }, { timeoutMs: 60_000 })
    } catch (error) {
      if (error instanceof EtcdError && error.code === 'NoSpace') return
      throw error
    }
  }
}
