import type { FileRules } from '../../engine/interface/file-rules.ts'
import type { FileOperations } from '../../filesystem/interface/file-operations.ts'
import { VolumeDataFiles } from '../files/data-files.ts'
import { READ_AHEAD_SHARE } from '../messages/server-command.ts'

/** Reads the pages that an engine's recovery is about to read. Errors are ignored, as the engine will get them too. */
export function readAhead(rules: FileRules, files: FileOperations, cacheBytes: number): void {
  rules.readAheadOfRecovery(new VolumeDataFiles(files), cacheBytes * READ_AHEAD_SHARE).catch(() => {})
}
