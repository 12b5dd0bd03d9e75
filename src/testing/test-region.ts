/** The clusters of one test process, in a temporary home. Their data is worth nothing when the tests have ended. */
import { Forwarder } from '../gateway/forwarder.ts'
import { createHome, type Home } from '../host/home/home.ts'
import { type MountingCommand, mountingCommand } from '../host/home/mount-check.ts'
import { UserError } from '../system/user-error.ts'
import { FolderClusters } from './folder-clusters.ts'
import type { ClusterStorage, RegionOptions, StartedCluster } from './messages.ts'
import { PreparedClusters } from './prepared-clusters.ts'
import { createTemporaryHome, removeHome } from './temporary-home.ts'
import type { TestClusters } from './test-clusters.ts'
import { VolumeClusters } from './volume-clusters.ts'

const ANY_LOCAL_PORT = { address: '127.0.0.1', port: 0 }

/** @returns the reason when file systems cannot be mounted here */
async function findMounting(home: Home): Promise<MountingCommand | string> {
  try {
    return await mountingCommand(home)
  } catch (error) {
    if (error instanceof UserError) return error.message
    throw error
  }
}

interface OpenedClusters {
  readonly clusters: TestClusters
  /** Why there are no volumes although none was refused. */
  readonly notice: string | null
}

async function openClusters(
  home: Home,
  wanted: ClusterStorage | undefined,
  say: (line: string) => void,
): Promise<OpenedClusters> {
  if (wanted === 'folder') return { clusters: FolderClusters.open(home, say), notice: null }
  const mounting = await findMounting(home)
  if (typeof mounting !== 'string') return { clusters: await VolumeClusters.open(home, mounting, say), notice: null }
  if (wanted === 'volume') throw new UserError(mounting)
  const notice =
    'the database works in an ordinary directory, without a volume: there are no copies, readers and failovers ' +
    `(docs/use/testing.md). ${mounting}`
  return { clusters: FolderClusters.open(home, say), notice }
}

export class TestRegion {
  readonly #home: Home
  readonly #clusters: TestClusters
  readonly #notice: string | null
  readonly #prepared: PreparedClusters
  readonly #writer = new Forwarder(() => this.#clusters.writerAddress(this.#current))
  readonly #reader = new Forwarder(() => this.#clusters.readerAddress(this.#current))
  /** The cluster that URLs lead to. */
  #current = ''
  #hasSnapshot = false
  /** The last snapshot or reset: they run one after the other. */
  #work: Promise<unknown> = Promise.resolve()

  private constructor(home: Home, { clusters, notice }: OpenedClusters, say: (line: string) => void) {
    this.#home = home
    this.#clusters = clusters
    this.#notice = notice
    this.#prepared = new PreparedClusters(clusters, say)
  }

  /**
   * @param storage undefined: volumes, or folders where file systems cannot be mounted
   * @param say takes lines for the log
   */
  static async open(storage: ClusterStorage | undefined, say: (line: string) => void): Promise<TestRegion> {
    const home = createTemporaryHome()
    try {
      createHome(home)
      return new TestRegion(home, await openClusters(home, storage, say), say)
    } catch (error) {
      removeHome(home)
      throw error
    }
  }

  /** Resolves when all instances accept connections. @throws UserError */
  async start(options: RegionOptions, onProgress: (line: string) => void): Promise<StartedCluster> {
    const { storage } = this.#clusters
    if (storage === 'folder' && options.readers > 0)
      throw new UserError(`readers need a volume, which they share with the writer. ${this.#notice ?? ''}`.trim())
    const { engine, user, password } = await this.#clusters.prepare(options, onProgress)
    this.#current = await this.#clusters.create()
    const named = options.database === undefined ? {} : { database: options.database }
    const urlOf = async (forwarder: Forwarder): Promise<string> => {
      const { address: host, port } = await forwarder.listen(ANY_LOCAL_PORT)
      return engine.client.url({ host, port, user, password, ...named, isTrusted: true })
    }
    const url = await urlOf(this.#writer)
    const readerUrl = options.readers === 0 ? url : await urlOf(this.#reader)
    return { url, readerUrl, storage, notice: this.#notice }
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    const done = this.#work.then(work)
    this.#work = done.catch(() => {})
    return done
  }

  snapshot(): Promise<void> {
    return this.#inOrder(async () => {
      await this.#clusters.takeSnapshot(this.#current)
      this.#hasSnapshot = true
      this.#prepared.renew()
    })
  }

  /** When this resolves, all connections of before have ended, and new ones find the data of the snapshot. */
  reset(): Promise<void> {
    return this.#inOrder(async () => {
      if (!this.#hasSnapshot) throw new UserError('there is no snapshot: call snapshot() first')
      const before = this.#current
      this.#current = await this.#prepared.take()
      for (const forwarder of [this.#writer, this.#reader]) forwarder.disconnect()
      this.#prepared.remove(before)
    })
  }

  /** Ends everything at once, and deletes all data. */
  async stop(): Promise<void> {
    for (const forwarder of [this.#writer, this.#reader]) forwarder.close()
    try {
      await this.#clusters.stop()
    } finally {
      removeHome(this.#home)
    }
  }
}
