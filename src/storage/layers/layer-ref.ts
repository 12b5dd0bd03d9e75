/** References to layers in a segment's manifest, and edits of the set of layers. */
import { VolumeError } from '../../protocol/errors.ts'
import { BLOCK_END, type LayerKind } from './layer-file.ts'

/**
 * A file, and the blocks in it that are visible to reads. If the blocks in the middle of a file were merged into another layer,
 * there are two references to it.
 */
export interface LayerRef {
  /** Unique within the segment. */
  readonly id: number
  /** The name of the file in the segment's folder. */
  readonly file: string
  readonly kind: LayerKind
  /** The number of merges that its entries went through. Layers of the same level have similar sizes. */
  readonly level: number
  /** The layer contains records with lo < LSN <= hi. */
  readonly lo: number
  readonly hi: number
  /** The visible blocks, [fromBlock, toBlock), which may include the control block 2^32 - 1. */
  readonly fromBlock: number
  readonly toBlock: number
  /** The size of the visible groups. */
  readonly bytes: number
  readonly fileBytes: number
  /** crc32 of the file's index. */
  readonly indexCrc: number
  /** The number of range trims in the index. */
  readonly trims: number
  /** The number of visible groups whose last version is zeros. */
  readonly zeros: number
  /** The first and last time in its control entries, in ms since 1970; null if there are none. */
  readonly wallMs: readonly [min: number, max: number] | null
  /** The cutoff of the garbage collection that wrote an image layer; 0 for other layers. */
  readonly collectedTo: number
  /** The size of the versions in an image layer that were the newest at `collectedTo`. */
  readonly liveBytes: number
  /** The size of the versions in an image layer that only a pin needs, as [LSN of the pin, bytes]. */
  readonly pinned: readonly (readonly [lsn: number, bytes: number])[]
}

/** An atomic change of a layer set. Edits of a flush and a compaction can be installed in any order. */
export interface LayerEdit {
  readonly add: readonly LayerRef[]
  /** The blocks [fromBlock, toBlock) of these layers are no longer visible. */
  readonly hide: readonly { readonly id: number; readonly fromBlock: number; readonly toBlock: number }[]
  /** All records up to this LSN are in layers. */
  readonly flushedTo?: number
  /** Trims up to this LSN may have been removed. */
  readonly collectedTo?: number
}

/** The layer set in the segment's manifest, as JSON. */
export interface LayerManifest {
  readonly version: 1
  readonly nextId: number
  readonly flushedTo: number
  readonly collectedTo: number
  readonly refs: readonly LayerRef[]
}

export const EMPTY_LAYER_MANIFEST: LayerManifest = { version: 1, nextId: 1, flushedTo: 0, collectedTo: 0, refs: [] }

const isRecord = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

function number(from: Record<string, unknown>, key: string): number {
  const value = from[key]
  if (typeof value !== 'number' || !Number.isFinite(value)) throw new VolumeError('Corrupt', `layer set: bad ${key}`)
  return value
}

function pair(value: unknown): readonly [number, number] {
  if (Array.isArray(value) && typeof value[0] === 'number' && typeof value[1] === 'number') return [value[0], value[1]]
  throw new VolumeError('Corrupt', 'layer set: bad pair of numbers')
}

function parseRef(value: unknown): LayerRef {
  if (!isRecord(value) || typeof value.file !== 'string' || !Array.isArray(value.pinned)) {
    throw new VolumeError('Corrupt', 'layer set: bad reference')
  }
  if (value.kind !== 'delta' && value.kind !== 'image') throw new VolumeError('Corrupt', 'layer set: bad kind')
  const ref: LayerRef = {
    id: number(value, 'id'),
    file: value.file,
    kind: value.kind,
    level: number(value, 'level'),
    lo: number(value, 'lo'),
    hi: number(value, 'hi'),
    fromBlock: number(value, 'fromBlock'),
    toBlock: number(value, 'toBlock'),
    bytes: number(value, 'bytes'),
    fileBytes: number(value, 'fileBytes'),
    indexCrc: number(value, 'indexCrc'),
    trims: number(value, 'trims'),
    zeros: number(value, 'zeros'),
    wallMs: value.wallMs === null ? null : pair(value.wallMs),
    collectedTo: number(value, 'collectedTo'),
    liveBytes: number(value, 'liveBytes'),
    pinned: value.pinned.map(pair),
  }
  if (!/^[\w.-]+$/.test(ref.file) || ref.fromBlock >= ref.toBlock || ref.toBlock > BLOCK_END || ref.lo >= ref.hi) {
    throw new VolumeError('Corrupt', `layer set: bad reference to layer ${ref.id}`)
  }
  return ref
}

/** Parses the result of `LayerSet.toManifest`. @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export function parseLayerManifest(value: unknown): LayerManifest {
  if (!isRecord(value) || !Array.isArray(value.refs)) throw new VolumeError('Corrupt', 'not a layer set')
  if (value.version !== 1) throw new VolumeError('UnsupportedFormat', `layer set of version ${String(value.version)}`)
  return {
    version: 1,
    nextId: number(value, 'nextId'),
    flushedTo: number(value, 'flushedTo'),
    collectedTo: number(value, 'collectedTo'),
    refs: value.refs.map(parseRef),
  }
}
