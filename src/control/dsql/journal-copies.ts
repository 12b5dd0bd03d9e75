/** Keeps a process running for each copy of a journal that this region has, as a peer or as the witness. */
import { setTimeout as pause } from 'node:timers/promises'
import type { CopyStatus } from '../../dsql/regions/copy-server.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { journalPeering, type Peering } from '../../records/clusters/dsql-peering.ts'
import { messageOf } from '../../system/user-error.ts'

export interface CopyRequest {
  /** The resource id of the cluster or the witness. */
  readonly id: string
  readonly volume: VolumeId
  readonly peering: Peering
}

export interface CopyProcess {
  readonly pid: number | undefined
  /** undefined until it has opened its volume. */
  readonly status: CopyStatus | undefined
  /** Resolves with the reason. */
  readonly ended: Promise<string>
  kill(): void
}

export type StartCopy = (request: CopyRequest) => Promise<CopyProcess>

export interface JournalCopiesDependencies {
  readonly region: string
  readonly startCopy: StartCopy
  /** Gives the storage nodes the data key of a cluster. */
  provideKey(cluster: ClusterRecord): Promise<void>
  logError(what: string, error: unknown): void
}

export interface CopyReport extends Partial<CopyStatus> {
  readonly pid: number | undefined
  /** Why the last process has ended, until the next one runs. */
  readonly problem: string | undefined
}

interface Entry {
  /** Resolves when the process has ended. */
  running: Promise<void> | undefined
  process?: CopyProcess | undefined
  problem?: string
  isWanted: boolean
}

/** Storage may be away for long, and each start costs processor time. */
const FAILED_START_PAUSE_MS = 2000

export class JournalCopies {
  readonly #dependencies: JournalCopiesDependencies
  /** Entries by resource id. */
  readonly #entries = new Map<string, Entry>()

  constructor(dependencies: JournalCopiesDependencies) {
    this.#dependencies = dependencies
  }

  #requestOf(cluster: ClusterRecord): CopyRequest | undefined {
    const { resourceId: id, stage, keyProblem, volume, dsql } = cluster
    if (stage !== 'live' || keyProblem !== undefined) return undefined
    const peering = journalPeering(cluster, this.#dependencies.region)
    return peering && { id, volume: dsql?.journal ?? volume, peering }
  }

  /** Starts and ends processes. Call it regularly: the interval is the pause before a restart. */
  update(clusters: readonly ClusterRecord[]): void {
    for (const entry of this.#entries.values()) entry.isWanted = false
    for (const cluster of clusters) {
      const request = this.#requestOf(cluster)
      if (request === undefined) continue
      const entry = this.#entries.getOrInsert(request.id, { running: undefined, isWanted: true })
      entry.isWanted = true
      entry.running ??= this.#run(cluster, request, entry).finally(() => {
        entry.running = undefined
        entry.process = undefined
      })
    }
    for (const [id, { isWanted, process, running }] of this.#entries) {
      if (isWanted) continue
      process?.kill()
      if (running === undefined) this.#entries.delete(id)
    }
  }

  async #run(cluster: ClusterRecord, request: CopyRequest, entry: Entry): Promise<void> {
    const { provideKey, startCopy, logError } = this.#dependencies
    let problem: string
    try {
      await provideKey(cluster)
      entry.process = await startCopy(request)
      if (!entry.isWanted) entry.process.kill()
      problem = await entry.process.ended
    } catch (error) {
      problem = messageOf(error)
    }
    if (entry.isWanted && problem !== entry.problem) logError(`the journal of ${cluster.name}`, problem)
    entry.problem = problem
    if (entry.isWanted && entry.process?.status === undefined) await pause(FAILED_START_PAUSE_MS)
  }

  reportOf({ resourceId }: ClusterRecord): CopyReport {
    const { process, problem } = this.#entries.get(resourceId) ?? {}
    return { ...process?.status, pid: process?.pid, problem: process?.status === undefined ? problem : undefined }
  }

  /** Ends all processes. The next control plane starts others. */
  async stop(): Promise<void> {
    this.update([])
    await Promise.all([...this.#entries.values()].map(({ running }) => running))
  }
}
