/** The checks of a continuous backup: daily against its volume, and before the volume gives up history. */
import { checkArchive, checkBases } from '../../backup/archive/archive-check.ts'
import { type ArchiveChain, type ArchivePoint, pointsBetween } from '../../backup/archive/archive-objects.ts'
import type { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { listRestoredChunks } from '../../backup/snapshots/restore-state.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { TimeRange } from '../../records/clusters/cluster-records.ts'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { clockDistanceMs } from '../../system/time/wall-clock.ts'
import type { ArchiveRecord, ArchiveSummary } from '../snapshots/archive-records.ts'
import { uploadedTimes } from './restorable-time.ts'
import type { ArchiveState } from './wanted-base.ts'

const DAY_MS = 86_400_000
/** Log objects or chunks that the region reads at once. They are in memory, and usually have up to 8 MiB. */
const READS_MAX = 8
/** Checking a base lists the region's data in the store. Repeated checks take at most this share of the time. */
const RECHECK_SHARE = 100

/** Whether the store has answered that an object is missing or corrupt. An outage says nothing about its objects. */
export const isDamage = (error: unknown): error is StoreError => error instanceof StoreError && !error.retryable

/** Whether a check is due: once a day, as soon as there is something to restore. */
export const isCheckDue = ({ is, baseId, checkedMs }: ArchiveSummary, nowMs: number): boolean =>
  is === 'active' && baseId !== null && clockDistanceMs(checkedMs ?? 0, nowMs) > DAY_MS

/** Lets the archive begin again. Its next base backup repairs what cannot be restored. */
export const markDamaged = (state: ArchiveState, damage: Error): void =>
  state.change({ checkedMs: Date.now(), damagedMs: Date.now(), problem: damage.message, point: null, base: null })

/** Records a check that has passed. @returns the damage, if any @throws StoreError, VolumeError */
export async function verifyArchive(
  state: ArchiveState,
  record: ArchiveRecord,
  archive: VolumeArchive,
): Promise<StoreError | undefined> {
  try {
    const uploaded = uploadedTimes(record, Date.now())
    const point = await checkArchive(state.volumes, record.volume, archive, Math.random, uploaded)
    // A trim or a restore may have found damage outside of the sample meanwhile.
    if (state.record()?.damagedMs === record.damagedMs)
      state.change({ checkedMs: Date.now(), problem: null, ...(point && { verifiedMs: point.timeMs }) })
    return undefined
  } catch (error) {
    // The cluster was deleted during the check, and its volume with it.
    if (error instanceof VolumeError && state.record()?.state.is !== 'active') return undefined
    if (!isDamage(error)) throw error
    return error
  }
}

/** Neither field alone is enough: clocks are set back, and `host recover` gives up log. */
const isAfter = (point: ArchivePoint, other: ArchivePoint | undefined): boolean =>
  other === undefined || point.timeMs > other.timeMs || point.lsn > other.lsn

const chunksOf = async (archive: VolumeArchive, base: ArchivePoint): Promise<string[]> =>
  (await listRestoredChunks(archive.repository, await archive.readBase(base))).map(({ id }) => id)

/** Verifies the objects that restores of trimmed times need. The archives of all clusters take turns. */
export class TrimVerification {
  readonly #signal: AbortSignal
  readonly #bases = new SerialQueue()
  readonly #reads = new SerialQueue()
  /** The time of the next repeated check, on the monotonic clock. */
  #recheckAtMs = 0

  constructor(signal: AbortSignal) {
    this.#signal = signal
  }

  /**
   * Continues at `intactUntil`, so no call may skip earlier times that are offered for restores.
   * @throws StoreError; the reason of the signal
   */
  async run(state: ArchiveState, archive: VolumeArchive, chain: ArchiveChain, times: TimeRange): Promise<void> {
    const points = pointsBetween(chain, times.fromMs, times.untilMs)
    const unverified = (): ((point: ArchivePoint) => boolean) => {
      this.#signal.throwIfAborted()
      const intactUntil = state.record()?.intactUntil
      return (point) => isAfter(point, intactUntil)
    }
    const bases = points.filter(({ id }) => chain.bases.has(id))
    if (bases.length === 0) return
    await this.#bases.run(() => this.#checkBases(archive, bases, unverified()))
    for (const [i, base] of bases.entries()) await this.#readChunks(state, archive, base, bases[i - 1])
    const first = points.findIndex(unverified())
    for (let start = first; start >= 0 && start < points.length; start += READS_MAX)
      await this.#reads.run(async () => {
        const isUnverified = unverified()
        const batch = points.slice(start, start + READS_MAX)
        const read = (point: ArchivePoint, i: number) => {
          const from = points[start + i - 1]?.id
          return from !== undefined && isUnverified(point) ? archive.read({ kind: 'log', from, point }) : undefined
        }
        await Promise.all(batch.map(read))
        const last = batch.findLast(unverified())
        if (last !== undefined) state.change({ intactUntil: last })
      })
  }

  /** Reads the chunks that a base does not share with the one before, which costs as much as their upload. */
  async #readChunks(state: ArchiveState, archive: VolumeArchive, base: ArchivePoint, before?: ArchivePoint) {
    const unread = (): number => {
      this.#signal.throwIfAborted()
      const { point, unreadChunks = 0 } = state.record()?.intactBase ?? {}
      if (point?.id === base.id) return unreadChunks
      return isAfter(base, point) ? Number.POSITIVE_INFINITY : 0
    }
    if (unread() === 0) return
    const shared = new Set(before && (await chunksOf(archive, before)))
    const added = [...(await chunksOf(archive, base)).reverse().entries()].filter(([, id]) => !shared.has(id))
    do {
      const batch = added.splice(-READS_MAX)
      await this.#reads.run(async () => {
        const due = batch.filter(([left]) => left < unread())
        await Promise.all(due.map(([, id]) => archive.repository.readContent(id)))
        const unreadChunks = (added.at(-1)?.[0] ?? -1) + 1
        if (unreadChunks < unread()) state.change({ intactBase: { point: base, unreadChunks } })
      })
    } while (added.length > 0)
  }

  /** Later trims depend on the last base that was checked before, so that is checked again while listings are cheap. */
  async #checkBases(
    archive: VolumeArchive,
    bases: readonly ArchivePoint[],
    isUnverified: (point: ArchivePoint) => boolean,
  ): Promise<void> {
    const startedMs = performance.now()
    if (!bases.some(isUnverified) && startedMs < this.#recheckAtMs) return
    const last = bases.findLast((base) => !isUnverified(base))
    await checkBases(
      archive,
      bases.filter((base) => base === last || isUnverified(base)),
    )
    this.#recheckAtMs = startedMs + RECHECK_SHARE * (performance.now() - startedMs)
  }
}
