/** The test library: a cluster in a region of its own, for the tests of one process. */
import type { ClusterStorage, StartedCluster } from './messages.ts'
import { RegionProcess } from './region-process.ts'

export interface ClusterOptions {
  /** The engine, as AWS or Borealis names it. @defaultValue Aurora PostgreSQL */
  readonly engine?: string
  /** A major version or a release, such as `16` or `16.14`. */
  readonly engineVersion?: string
  /** How many reader instances the cluster has, 0 to 15. @defaultValue 0 */
  readonly readers?: number
  /** A database that is created for the tests, and that the URLs name. @defaultValue the engine's own */
  readonly database?: string
  /** Parameters of the engine, as in a DB cluster parameter group. */
  readonly parameters?: Readonly<Record<string, string>>
  /**
   * `volume`: as in production, which needs the right to mount file systems. `folder`: the database works in an ordinary
   * folder, without copies, readers and failovers. @defaultValue a volume if possible, otherwise a folder, with a warning
   */
  readonly storage?: ClusterStorage
  /** Called with a line for each step that takes a while, such as the download of an engine. */
  readonly onProgress?: (line: string) => void
}

export interface TestCluster {
  /** Connects to the writer, as the master user. */
  readonly url: string
  /** Connects to the readers in turn; without readers, to the writer. */
  readonly readerUrl: string
  /** Where the database has its data. */
  readonly storage: ClusterStorage
  /** Remembers the data of all databases, for `reset`. Connections stay open. Replaces an earlier snapshot. */
  snapshot(): Promise<void>
  /**
   * Returns all databases to the last snapshot. All connections are closed; URLs stay the same.
   * @throws Error when there is no snapshot
   */
  reset(): Promise<void>
  /**
   * Stops the cluster and deletes its data. This also happens when the process ends, in whatever way.
   */
  stop(): Promise<void>
}

class RunningCluster implements TestCluster {
  readonly url: string
  readonly readerUrl: string
  readonly storage: ClusterStorage
  readonly #region: RegionProcess

  constructor(region: RegionProcess, { url, readerUrl, storage }: StartedCluster) {
    this.#region = region
    this.url = url
    this.readerUrl = readerUrl
    this.storage = storage
  }

  async snapshot(): Promise<void> {
    await this.#region.request('snapshot', null)
  }

  async reset(): Promise<void> {
    await this.#region.request('reset', null)
  }

  stop(): Promise<void> {
    return this.#region.stop()
  }
}

const STORAGES: readonly (ClusterStorage | undefined)[] = [undefined, 'volume', 'folder']

/** @param program the path of `region-main` @throws Error that says what to do */
export async function startClusterWith(program: string, options: ClusterOptions = {}): Promise<TestCluster> {
  const { engine, engineVersion, readers = 0, database, parameters = {}, storage, onProgress = () => {} } = options
  if (!STORAGES.includes(storage))
    throw new Error(`storage must be 'volume' or 'folder', not ${JSON.stringify(storage)}`)
  const region = new RegionProcess(program, onProgress)
  try {
    const started = await region.request('start', { engine, engineVersion, readers, database, parameters, storage })
    if (started.notice !== null) process.emitWarning(started.notice, 'BorealisWarning')
    return new RunningCluster(region, started)
  } catch (error) {
    await region.stop().catch(() => {})
    throw error
  }
}
