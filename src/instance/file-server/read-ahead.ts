import type { FileRules } from '../../engine/interface/file-rules.ts'
import type { FileOperations } from '../../filesystem/interface/file-operations.ts'
import { VolumeDataFiles } from '../files/data-files.ts'

/** The share of the cache that may be used; the rest is for the engine's other reads and writes. */
const CACHE_SHARE = 0.5

/** Reads the pages that an engine's recovery is about to read. Errors are ignored, as the engine will get them too. */
export function readAhead(rules: FileRules, files: FileOperations, cacheBytes: number): void {
  rules.readAheadOfRecovery(new VolumeDataFiles(files), cacheBytes * CACHE_SHARE).catch(() => {})
}
