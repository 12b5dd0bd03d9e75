/** Keeps the follower of one secondary running, and what it has reported. */
import type { SourceCluster, SourcePosition } from '../../backup/secondary/piece-source.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { Follower, FollowerReport, FollowerRequest, StartFollower } from './follower.ts'

const RESTART_MS = 1000
/** A follower reports after each piece. One can take minutes at 1 Mbit/s, and several followers may share the link. */
const SILENT_MS_MAX = 3_600_000

/** The reports of the present process, or of the last one. */
export interface FollowerRun {
  /** The request, as JSON. */
  readonly key: string
  readonly volume: VolumeId
  readonly position?: SourcePosition
  readonly copiedBytes?: number
  /** Whether it has had all that the source had when the process started. */
  readonly hasCaughtUp?: boolean
  readonly described?: SourceCluster
  /** Why the source cannot continue. */
  readonly needsCopy?: string
}

export class FollowerWatch {
  /** The bytes of log and copies, of all processes. */
  receivedBytes = 0
  /** The last error, until there is progress. */
  problem: { readonly message: string } | undefined
  /** The monotonic time of the last progress. */
  advancedMs = 0
  readonly #start: StartFollower
  readonly #onChange: () => void
  readonly #positions = new Map<VolumeId, SourcePosition>()
  #process: { readonly key: string; readonly follower: Follower } | undefined
  #run: FollowerRun | undefined
  #reportedMs = 0
  #notBeforeMs = 0

  constructor(start: StartFollower, onChange: () => void) {
    this.#start = start
    this.#onChange = onChange
  }

  get run(): FollowerRun | undefined {
    return this.#run
  }

  /** @returns undefined when the last process had another request */
  runOf(request: FollowerRequest): FollowerRun | undefined {
    return this.#run?.key === JSON.stringify(request) ? this.#run : undefined
  }

  /** The durable position of a volume, as any process has reported it. */
  positionOf(volume: VolumeId): SourcePosition | undefined {
    return this.#positions.get(volume)
  }

  noteProblem(message: string): void {
    this.problem = { message }
  }

  #noteProgress(): void {
    this.problem = undefined
    this.advancedMs = performance.now()
  }

  /**
   * Starts a process for the request unless one runs. One call at a time, also with `stop`.
   * @param prepare called before a start
   */
  async ensure(request: FollowerRequest, prepare: () => Promise<void>): Promise<void> {
    const key = JSON.stringify(request)
    if (this.#process?.key === key && performance.now() - this.#reportedMs < SILENT_MS_MAX) return
    if (this.#process !== undefined) await this.stop()
    if (performance.now() < this.#notBeforeMs) return
    await prepare()
    const startedMs = Date.now()
    this.#run = { key, volume: request.volume }
    this.#reportedMs = performance.now()
    const follower = await this.#start(request, (report) => this.#receive(report, startedMs))
    this.#process = { key, follower }
    void follower.ended.then(() => {
      if (this.#process?.follower !== follower) return
      this.#process = undefined
      this.#notBeforeMs = performance.now() + RESTART_MS
    })
  }

  /** Ends the process, and forgets its run. */
  async stop(): Promise<void> {
    const { follower } = this.#process ?? {}
    this.#process = undefined
    follower?.kill()
    await follower?.ended
    this.#run = undefined
    this.#notBeforeMs = 0
  }

  #receive(report: FollowerReport, startedMs: number): void {
    this.#reportedMs = performance.now()
    if (this.#run !== undefined) this.#run = { ...this.#run, ...this.#changeOf(this.#run, report, startedMs) }
    this.#onChange()
  }

  #changeOf(run: FollowerRun, report: FollowerReport, startedMs: number): Partial<FollowerRun> {
    switch (report.is) {
      case 'durable': {
        const { position, isCurrent, bytes } = report
        this.receivedBytes += bytes
        this.#positions.set(run.volume, position)
        // The first report only says what the volume has.
        if (run.position === undefined) return { position }
        this.#noteProgress()
        return { position, hasCaughtUp: run.hasCaughtUp === true || isCurrent || position.timeMs >= startedMs }
      }
      case 'copying':
        this.receivedBytes += Math.max(0, report.bytes - (run.copiedBytes ?? 0))
        this.#noteProgress()
        return { copiedBytes: report.bytes }
      case 'described':
        return { described: report.cluster }
      case 'needs-copy':
        this.advancedMs = performance.now()
        return { needsCopy: report.why }
      case 'problem':
      case 'failed':
        this.noteProblem(report.message)
        return {}
    }
  }
}
