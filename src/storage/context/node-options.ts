/** Settings of a storage node, with the reasons for their defaults. Sizes in bytes, times in milliseconds. */
import { VolumeError } from '../../protocol/errors.ts'
import { parseBytes } from '../../system/text/size-text.ts'

export interface NodeOptions {
  /** Size of a file of the hot log. Large enough that beginning the next one is rare. */
  readonly logFileBytes: number
  readonly logPageBytes: number
  /** Flushed log that is kept for peers that fell behind. A peer that needs more has to copy layers. */
  readonly logRetainBytes: number
  /** A start replays the log that is not in layers. When it exceeds this, memtables are flushed. */
  readonly logReplayBytes: number
  /** A segment's memtable is written to a layer at this size. */
  readonly flushBytes: number
  /** Memory for all memtables of the node. Above it the largest one is flushed; at twice the size appends are refused. */
  readonly memoryBytesMax: number
  /** Target size of a layer file. */
  readonly layerBytes: number
  /** Memory for pieces of layer indexes. */
  readonly indexCacheBytes: number
  /** Layer files that stay open: a TiB of full ones. A zone lowers it if its process may open fewer files. */
  readonly openLayersMax: number
  /** The free space below which the region warns. */
  readonly lowBytes: number
  /** The free space below which optional data is removed: history of volumes, log that is kept for peers. */
  readonly scarceBytes: number
  /** The free space below which tables stop growing: the rest is for WAL, changes of existing pages, and deleting. */
  readonly growthReserveBytes: number
  /** The free space below which appends are refused, so that background work can still free space. Half of it is for recoveries. */
  readonly reserveBytes: number
  /** Bytes of layers that are verified each second while the node is idle: 10 GiB in three hours. */
  readonly scrubBytesPerSecond: number
  /** Time from the start of one pass over all layers to the next. */
  readonly scrubEveryMs: number
  /** A segment with a gap asks its peers after this time. Frames of one writer overtake each other by less. */
  readonly gapMs: number
  /** An idle segment compares itself with its peers this often. */
  readonly gossipMs: number
}

const MiB = 1024 * 1024

export const DEFAULT_NODE_OPTIONS: NodeOptions = {
  logFileBytes: 64 * MiB,
  logPageBytes: 4096,
  logRetainBytes: 256 * MiB,
  logReplayBytes: 128 * MiB,
  flushBytes: 32 * MiB,
  memoryBytesMax: 192 * MiB,
  layerBytes: 64 * MiB,
  indexCacheBytes: 64 * MiB,
  openLayersMax: 16_384,
  lowBytes: 4096 * MiB,
  scarceBytes: 2048 * MiB,
  growthReserveBytes: 1024 * MiB,
  reserveBytes: 128 * MiB,
  scrubBytesPerSecond: MiB,
  scrubEveryMs: 60 * 60 * 1000,
  gapMs: 10,
  gossipMs: 5000,
}

const isOption = (name: string): name is keyof NodeOptions => Object.hasOwn(DEFAULT_NODE_OPTIONS, name)

/**
 * The defaults with some settings replaced, each given as `NAME=NUMBER`.
 * @throws VolumeError `BadRequest` for an unknown name, or a value that is not a positive integer
 */
export function nodeOptionsFrom(settings: readonly string[]): NodeOptions {
  const options: Record<keyof NodeOptions, number> = { ...DEFAULT_NODE_OPTIONS }
  for (const setting of settings) {
    const [name = '', digits = ''] = setting.split('=', 2).map((part) => part.trim())
    if (!isOption(name)) {
      const names = Object.keys(DEFAULT_NODE_OPTIONS).join(', ')
      throw new VolumeError('BadRequest', `unknown setting "${setting}": choose one of ${names}`)
    }
    // Sizes can have a unit, as in `flushBytes=32MiB`.
    const value = /^\d+$/.test(digits) ? Number(digits) : name.includes('Bytes') ? parseBytes(digits) : undefined
    if (value === undefined || !Number.isSafeInteger(value) || value === 0) {
      throw new VolumeError('BadRequest', `"${setting}": ${name} must be a positive integer`)
    }
    options[name] = value
  }
  return options
}
