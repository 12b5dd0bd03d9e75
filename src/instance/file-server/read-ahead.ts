/** Loads the pages that an engine's recovery is about to read. */
import { setTimeout as pause } from 'node:timers/promises'
import type { FileOperations } from '../../filesystem/interface/file-operations.ts'
import type { BlockCache } from '../../volume/writing/block-cache.ts'
import { VolumeDataFiles } from '../files/data-files.ts'
import type { LocalCacheFile } from './cache-file.ts'
import type { EngineFiles } from './engine-files.ts'
import type { ServedVolume } from './served-files.ts'

/** The rest of a cache is for the engine's log, and for its other reads and writes. */
const CACHE_SHARE = 0.75
/** The engine must not wait forever for a damaged block that it does not need. */
const HOLD_MS_MAX = 15_000

export const readAheadBytesMax = (memoryBytes: number, disk: LocalCacheFile): number =>
  (memoryBytes + disk.bytesMax) * CACHE_SHARE

interface ReadAheadTarget {
  readonly stored: FileOperations
  readonly shown: EngineFiles
  readonly cache: Pick<BlockCache, 'preload'>
  readonly bytesMax: number
}

/** Errors are ignored, as the engine will get them too. */
export function readAhead({ rules }: ServedVolume, { stored, shown, cache, bytesMax }: ReadAheadTarget): void {
  const done = cache.preload(() => rules.readAheadOfRecovery(new VolumeDataFiles(stored), bytesMax)).catch(() => {})
  if (rules.awaitsReadAhead) shown.holdPageReads(Promise.race([done, pause(HOLD_MS_MAX, undefined, { ref: false })]))
}
