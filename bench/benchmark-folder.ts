/** Folders of benchmarks, which may contain gigabytes: they are removed with the process that created them. */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { whenWeEnd } from '../test/support/harness/child-processes.ts'

/**
 * Creates a folder that the user of an engine may pass through. It is removed when this process ends, also by Ctrl-C.
 */
export function ownFolder(under: string, prefix: string): string {
  const folder = mkdtempSync(join(under, prefix))
  chmodSync(folder, 0o711)
  // Processes in the folder have just been killed and may still be writing.
  whenWeEnd(() => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
  return folder
}
