/** Reads the end of an engine's log file, which says why the engine ended. */
import { inItsFolder, readTail } from '../../system/files/confined-files.ts'

const TAIL_BYTES = 64 * 1024

/** @returns no lines if the file cannot be read */
export const lastLines = (path: string): Promise<readonly string[]> =>
  readTail(inItsFolder(path), TAIL_BYTES).then(
    // The rest of a line that was cut could be a user's text that looks like an entry.
    (text) => text.split('\n').slice(Buffer.byteLength(text) < TAIL_BYTES ? 0 : 1),
    () => [],
  )
