/** Settings of a volume's writer. */
import { COMPRESS_BYTES_MIN } from '../../protocol/compression.ts'
import { FIRST_RECORD_FORMAT } from '../../protocol/record.ts'
import type { CacheFile } from './disk-cache.ts'
import type { Precompressed } from './mini-transaction.ts'

export interface WriterOptions {
  /** Size of the block cache. Changes of cached blocks are written as deltas. */
  readonly cacheBytes: number
  /** The part of the cache that blocks of scans and of long writes use. Set it if they are cached elsewhere, too. */
  readonly scanBytesMax: number
  /** Holds the cache's second tier. */
  readonly cacheFile?: CacheFile | undefined
  /** Writes wait while more log than this is not durable. */
  readonly unackedBytesMax: number
  /** A frame of this size is sent at once. */
  readonly frameBytes: number
  /**
   * Whether members that a write quorum does not need get small frames some milliseconds later (`replication.ts`). On one machine,
   * they would only take processor time and flushes of the disk from the others.
   */
  readonly holdsBackSurplus: boolean
  /** Changes of at least this size are compressed. */
  readonly compressBytesMin: number
  /** Returns the newest record format that every reader of the log knows. */
  readonly recordFormat: () => number
  /** Saves the writer the compression of some whole blocks. */
  readonly precompressed?: Precompressed | undefined
  /** Writes wait while a write quorum would need longer than this to apply its log. */
  readonly applyDelayMsMax: number
  /** How often a read is retried, every 50 ms, when no full member can answer it. */
  readonly readTriesMax: number
}

export const DEFAULT_WRITER_OPTIONS: WriterOptions = {
  cacheBytes: 64 * 1024 * 1024,
  scanBytesMax: Number.POSITIVE_INFINITY,
  unackedBytesMax: 32 * 1024 * 1024,
  // Large enough that the cost per frame is negligible, small enough that nodes can write while the next one is sent.
  frameBytes: 256 * 1024,
  holdsBackSurplus: false,
  compressBytesMin: COMPRESS_BYTES_MIN,
  recordFormat: () => FIRST_RECORD_FORMAT,
  applyDelayMsMax: 1000,
  readTriesMax: 100,
}
