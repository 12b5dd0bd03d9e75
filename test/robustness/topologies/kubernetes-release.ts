/** A release of the Helm chart with the real image, on a Kubernetes of one node. It has the clusters `shop` (PostgreSQL) and `blog` (MySQL). */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { V1Pod } from '@kubernetes/client-node'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { whenWeEnd } from '../../support/harness/child-processes.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { isComplete } from '../../support/hosts/hosts-region.ts'
import { nodeProblem, TestNode } from '../../support/kubernetes/test-node.ts'
import { missingProgram } from '../../support/packaging/debian-root.ts'
import { buildImage } from '../../support/packaging/image.ts'
import { Podman } from '../../support/packaging/podman.ts'
import { pgSession, type Session, sessionOf } from '../ledger.ts'
import type { Topology, Workload } from '../scenario.ts'

export const CLUSTERS = ['shop', 'blog'] as const
export const IMAGE = 'localhost/borealis'
const WAIT_MS_MAX = 400_000
/** Each question starts a process or two, and the node has few CPUs. */
const POLL_MS = 2000
const CONNECT_MS_MAX = 2000
/** Clients usually have none, so a session that hangs must show as a long pause. */
const QUERY_MS_MAX = 30_000
const DISKS = 12

export const kubernetesProblem = (): string | false =>
  nodeProblem() || (!process.env.BOREALIS_TEST_IMAGE && missingProgram('debootstrap', 'podman'))

/** What a fault tells the workloads. */
export interface Disruption {
  /** The longest time without a commit; undefined: any. */
  readonly pauseMsMax?: number
}
export type ReleaseWorkload = Workload<KubernetesRelease, Disruption>

let archive = process.env.BOREALIS_TEST_IMAGE

async function imageArchive(): Promise<string> {
  if (archive) return archive
  const directory = mkdtempSync(join(tmpdir(), 'borealis-image-'))
  whenWeEnd(() => rmSync(directory, { recursive: true, force: true }))
  using podman = await Podman.start(directory)
  buildImage(podman, directory)
  archive = join(directory, 'image.tar')
  podman.run('podman', 'save', '--output', archive, IMAGE)
  return archive
}

const disk = (name: string, storageClassName: string, accessMode: string) => ({
  ...{ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name } },
  spec: {
    ...{ storageClassName, capacity: { storage: '10Gi' }, accessModes: [accessMode] },
    hostPath: { path: `/disks/${name}`, type: 'DirectoryOrCreate' },
  },
})

const BACKUP_CLAIM = {
  ...{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'backups' } },
  spec: { storageClassName: 'shared', accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } },
}

export const isReady = ({ metadata, status }: V1Pod): boolean =>
  metadata?.deletionTimestamp === undefined &&
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true

export class KubernetesRelease implements Topology {
  readonly node: TestNode
  /** Later changes apply with `helm`. */
  readonly values
  /** Clients keep what they have read, as pods do. */
  readonly #logins = new Map<string, { readonly address: string; readonly secret: Record<string, string> }>()

  private constructor(node: TestNode, hosts: number) {
    this.node = node
    this.values = {
      hosts,
      image: { repository: IMAGE, tag: 'latest', pullPolicy: 'Never' },
      clusters: [{ name: 'shop' }, { name: 'blog', engine: 'mysql', database: 'blog' }] as Record<string, unknown>[],
      spreading: { nodes: 'preferred', zones: 'required' },
      storage: { size: '10Gi', className: 'disks' },
      resources: { requests: { cpu: '200m', memory: '1Gi' }, limits: { memory: '3Gi' } },
      backups: { existingClaim: 'backups' },
      rescue: false,
    }
  }

  static withHosts = (hosts: number) => async (): Promise<KubernetesRelease> => {
    await imageArchive()
    return new KubernetesRelease(await TestNode.start(), hosts)
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.node.run(['kubectl', ...args])
  }

  // biome-ignore lint/suspicious/noExplicitAny: any object of Kubernetes
  async get(...args: readonly string[]): Promise<any> {
    return (
      JSON.parse((await this.kubectl('get', ...args, '--ignore-not-found', '--output=json')) || 'null') ?? undefined
    )
  }

  apply(...items: readonly object[]): Promise<string> {
    return this.node.run(
      ['kubectl', 'apply', '--filename=-'],
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    )
  }

  /** Installs or upgrades the release, without waiting for it. */
  helm(...args: readonly string[]): Promise<string> {
    writeFileSync(join(this.node.root, 'values.json'), JSON.stringify(this.values))
    return this.node.run([
      'helm',
      'upgrade',
      '--install',
      'db',
      '/checkout/deploy/helm/borealis',
      '--values=/values.json',
      ...args,
    ])
  }

  borealis(pod: string, ...args: readonly string[]): Promise<string> {
    return this.kubectl('exec', pod, '--', 'borealis', ...args)
  }

  /** Waits with few questions, and takes an error for a "not yet". */
  async until<T>(what: string, condition: () => Promise<T | undefined | false>): Promise<T> {
    let last: unknown
    const ask = async () => {
      const result = await condition().catch((error: unknown) => {
        last = error
      })
      return result || pause(POLL_MS).then(() => undefined)
    }
    return until(what, ask, WAIT_MS_MAX, () => last)
  }

  async pods(): Promise<V1Pod[]> {
    return (
      (await this.get('pods', '--selector=app.kubernetes.io/instance=db,app.kubernetes.io/component=host'))?.items ?? []
    )
  }

  async status(): Promise<RegionStatus> {
    const pod = (await this.pods()).find(isReady)
    return JSON.parse(await this.borealis(`${pod?.metadata?.name}`, 'status', '--json'))
  }

  async podOfWriter(cluster: string): Promise<string> {
    const { instances, machines } = await this.status()
    const writer = instances.find((each) => each.cluster === cluster && each.role === 'writer')
    return `${machines.find(({ name }) => name === writer?.machine)?.address.split('.')[0]}`
  }

  /** Returns the directory of a pod's disk on the node. */
  async diskOf(pod: string): Promise<string> {
    return `/disks/${(await this.get('persistentvolumeclaim', `home-${pod}`)).spec.volumeName}`
  }

  async secret(name: string): Promise<Record<string, string>> {
    const { data } = await this.until(`the Secret ${name}`, () => this.get('secret', name))
    return Object.fromEntries(Object.entries<string>(data).map(([key, text]) => [key, atob(text)]))
  }

  /** Makes clients read Services and Secrets again. */
  forgetLogins(): void {
    this.#logins.clear()
  }

  /** Connects through a Service with the Secret of a cluster, and verifies the server's name. */
  async connect(cluster: string, host = `${cluster}-rw`, password?: string, login?: string): Promise<Session> {
    const key = `${cluster} ${host}`
    if (!this.#logins.has(key)) {
      const secret = await this.secret(`${cluster}-app`)
      this.#logins.set(key, { secret, address: (await this.get('service', host)).spec.clusterIP })
    }
    const { address, secret } = this.#logins.get(key)!
    const socket = this.node.connect(address, Number(secret.port)).on('error', () => {})
    try {
      if (secret.uri!.startsWith('mysql:')) {
        const client = await mysql.createConnection({
          uri: secret.uri!.replace(/@[^:]+/, `@${host}`),
          stream: socket,
          connectTimeout: CONNECT_MS_MAX,
        })
        client.on('error', () => {})
        const query = async (sql: string) => (await client.query({ sql, timeout: QUERY_MS_MAX }))[0] as never
        return sessionOf(query, () => socket.destroy())
      }
      // The socket is connecting already.
      const stream = () => Object.assign(socket, { connect: () => socket })
      const credentials = {
        user: login ?? secret.username,
        password: password ?? secret.password,
        database: secret.dbname,
      }
      const client = new pg.Client({
        ...credentials,
        host,
        stream,
        ssl: { ca: secret['ca.crt'] },
        connectionTimeoutMillis: CONNECT_MS_MAX,
      })
      await client.on('error', () => {}).connect()
      return pgSession(client, QUERY_MS_MAX)
    } catch (error) {
      socket.destroy()
      throw error
    }
  }

  /** Runs a statement as soon as a session can be opened. */
  async sql(cluster: string, statement: string, host?: string): Promise<unknown[]> {
    using session = await this.until(`a session of ${host ?? cluster}`, () => this.connect(cluster, host))
    const rows = await session.query(statement)
    return Array.isArray(rows) ? rows.flatMap((row) => Object.values(row)) : []
  }

  async start(): Promise<void> {
    await this.node.importImage(await imageArchive())
    const disks = Array.from({ length: DISKS }, (_, i) => disk(`disk-${i}`, 'disks', 'ReadWriteOnce'))
    await this.apply(...disks, disk('backups', 'shared', 'ReadWriteMany'), BACKUP_CLAIM)
    await this.helm()
    for (const cluster of CLUSTERS) await this.secret(`${cluster}-app`)
    await this.recovered()
  }

  async recovered(): Promise<RegionStatus> {
    return this.until('the release is complete', async () => {
      const { status: set, metadata } = await this.get('statefulset', 'db')
      const isRolledOut = set.observedGeneration === metadata.generation && set.updatedReplicas === this.values.hosts
      if (!isRolledOut || (await this.pods()).filter(isReady).length !== this.values.hosts) return false
      const status = await this.status()
      const isAvailable = status.instances.every(({ state }) => state === 'available')
      if (this.values.hosts === 1 ? isAvailable : status.machines.length === 3 && isComplete(status)) return status
      throw new Error(JSON.stringify(status))
    })
  }

  logs(): string {
    const filesIn = (directory: string) =>
      readdirSync(join(this.node.root, directory), { recursive: true, encoding: 'utf8' }).map((name) =>
        join(directory, name),
      )
    const ofDisks = readdirSync(join(this.node.root, 'disks')).flatMap((name) =>
      existsSync(join(this.node.root, 'disks', name, 'logs')) ? filesIn(`disks/${name}/logs`) : [],
    )
    const tail = (path: string) => readFileSync(join(this.node.root, path), 'utf8').split('\n').slice(-150).join('\n')
    return [...filesIn('var/log/pods'), ...ofDisks]
      .flatMap((path) => (path.endsWith('.log') ? `${path}:\n${tail(path)}` : []))
      .join('\n')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.node[Symbol.asyncDispose]()
  }
}
