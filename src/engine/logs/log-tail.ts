/** Reads the end of an engine's log file, which says why the engine ended. */
import { inItsFolder, readTail } from '../../system/files/confined-files.ts'

const TAIL_BYTES = 64 * 1024

/** @returns no lines if the file cannot be read */
export const lastLines = (path: string): Promise<readonly string[]> =>
  readTail(inItsFolder(path), TAIL_BYTES).then(
    (text) => text.split('\n'),
    () => [],
  )
