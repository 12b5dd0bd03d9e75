/**
 * Saves a node's memory at a clean shutdown, so that the next start does not have to replay the log, which takes ten times as
 * long. The file is used once and removed before anything can make it outdated. When anything about it is wrong, the log is
 * replayed, as after a crash.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupIndex, type Lsn, lsn, type VolumeId } from '../../protocol/lsn.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { Disk } from '../disk/disk.ts'
import { readKeptFile, writeKeptFile } from '../disk/kept-file.ts'
import type { LogCipher } from '../encryption/log-cipher.ts'
import { Memtable, type SavedMemtable } from '../layers/memtable.ts'
import type { LogEnd, LogPosition } from '../log/hot-log.ts'
import type { Segment } from '../segment/segment.ts'
import type { SavedSegment } from '../segment/segment-memory.ts'
import type { SegmentTable } from '../segment/segment-table.ts'

const FOLDER = 'node'
const PATH = `${FOLDER}/memory`

/** Arrays are stored separately, and referred to by number. */
type Numbered<T> = { readonly [K in keyof T]: T[K] extends Uint8Array ? number : T[K] }

interface KeptMemtable extends Numbered<Omit<SavedMemtable, 'slabs'>> {
  readonly slabs: readonly number[]
}

interface KeptSegment extends Omit<SavedSegment, 'log' | 'memtables'> {
  readonly volume: VolumeId
  readonly group: GroupIndex
  readonly epoch: number
  readonly vdl: Lsn
  readonly log: { readonly from: Lsn; readonly stretches: number }
  readonly memtables: readonly KeptMemtable[]
}

interface KeptNode {
  /** Where the log ended. */
  readonly end: LogEnd
  readonly last: LogPosition | null
  readonly segments: readonly KeptSegment[]
}

/** Called last, when a node stops. On a disk that is full or fails, nothing is saved. */
export function saveMemory(
  { disk, encryption }: Pick<NodeContext, 'disk' | 'encryption'>,
  end: LogEnd,
  last: LogPosition | null,
  segments: Iterable<Segment>,
): void {
  const arrays: Uint8Array[] = []
  const add = (array: Uint8Array): number => arrays.push(array) - 1
  const kept: KeptSegment[] = []
  for (const segment of segments) {
    const saved = segment.save()
    // A suspect segment, or one with gaps, is better restored from the log.
    if (saved === undefined) return
    const { log, memtables, ...rest } = saved
    const { state, vdl } = segment.volume
    const { keyId } = state
    if (!encryption.hasKey(keyId)) return
    const protect = (slab: Uint8Array): Uint8Array =>
      keyId === undefined ? slab : Buffer.concat(encryption.log.encrypt(keyId, slab))
    kept.push({
      ...rest,
      volume: state.volume,
      group: segment.group,
      epoch: state.epoch,
      vdl,
      log: { from: log.from, stretches: add(new Uint8Array(log.stretches.buffer)) },
      memtables: memtables.map((memtable) => {
        const { slabs, places, older, runs, newest, ...values } = memtable.save()
        const numbers = { places: add(places), older: add(older), runs: add(runs), newest: add(newest) }
        return { ...values, ...numbers, slabs: slabs.map((slab) => add(protect(slab))) }
      }),
    })
  }
  try {
    writeKeptFile(disk, PATH, { value: { end, last, segments: kept } satisfies KeptNode, arrays })
  } catch (error) {
    // An incomplete file is ignored by the next start.
    if (!(error instanceof VolumeError) || error.family !== 'operation') throw error
  }
}

export interface KeptMemory {
  /** The end of the hot log when the memory was saved. */
  readonly end: LogEnd
  readonly last: LogPosition | null
  /** Only valid when the log still ends there. */
  restore(): void
}

/**
 * Reads what the last stop has saved, and removes it durably, because the next append makes it outdated.
 * @returns undefined when there is none, it is damaged, it does not match the manifests of the segments, or a key is missing
 */
export function takeSavedMemory(disk: Disk, table: SegmentTable, cipher: LogCipher): KeptMemory | undefined {
  if (!disk.exists(PATH)) return undefined
  const kept = readKeptFile(disk, PATH)
  disk.remove(PATH)
  disk.syncFolder(FOLDER)
  if (kept === undefined) return undefined
  const { end, last, segments: saved } = kept.value as KeptNode
  const array = (number: number): Uint8Array => kept.arrays[number] as Uint8Array
  // The positions of their log are not known.
  if (table.locked.size > 0) return undefined
  const pairs = saved.flatMap((each) => {
    const segment = table.get(each.volume, each.group)
    if (segment?.flushed !== each.flushed || segment.volume.state.epoch !== each.epoch) return []
    return segment.state === 'active' ? [{ segment, each }] : []
  })
  if (pairs.length !== table.size || pairs.length !== saved.length) return undefined
  return {
    end,
    last,
    restore: () => {
      for (const { segment, each } of pairs) {
        const { keyId } = segment.volume.state
        const slab = (number: number): Uint8Array =>
          keyId === undefined ? array(number) : cipher.decrypt(keyId, array(number))
        const { buffer, byteOffset, length } = array(each.log.stretches)
        segment.volume.learnVdl(lsn(each.vdl))
        segment.restore({
          ...each,
          log: {
            from: each.log.from,
            stretches: new Float64Array(buffer, byteOffset, length / Float64Array.BYTES_PER_ELEMENT),
          },
          memtables: each.memtables.map(({ slabs, places, older, runs, newest, ...values }) =>
            Memtable.restore({
              ...values,
              slabs: slabs.map(slab),
              places: array(places),
              older: array(older),
              runs: array(runs),
              newest: array(newest),
            }),
          ),
        })
      }
    },
  }
}
