/** Masks secrets in log files of earlier versions, in which the engine wrote them directly. This is done once. */

import { join } from 'node:path'
import {
  below,
  inItsFolder,
  listNames,
  moveEntry,
  openFile,
  removeEntry,
  statEntry,
} from '../../../system/files/confined-files.ts'
import { createOwned, replaceOwned } from '../../../system/files/owned-files.ts'
import { CsvMasking, JsonMasking, StderrMasking } from './log-entries.ts'
import { LOG_FILE } from './log-folder.ts'
import type { LogPaths } from './log-pipe.ts'

const markFile = (run: string): string => join(run, 'logs-masked')
/** The starting engine may append to a file of the current minute. */
const RECENT_MS = 120_000

async function maskFile(path: string, { account }: LogPaths): Promise<void> {
  await using source = await openFile(inItsFolder(path))
  const { atime, mtime } = await source.stat()
  const masking = path.endsWith('.csv')
    ? new CsvMasking()
    : path.endsWith('.json')
      ? new JsonMasking()
      : new StderrMasking()
  const temporary = inItsFolder(`${path}.masking`)
  await using file = await createOwned(temporary, account)
  for await (const chunk of source.createReadStream({ encoding: 'latin1', autoClose: false })) {
    await file.appendFile(masking.push(chunk as string), 'latin1')
  }
  await file.appendFile(masking.flush(), 'latin1')
  await file.utimes(atime, mtime)
  await moveEntry(temporary, inItsFolder(path))
}

/** Resolves when the recent files are masked, so that the engine can start. Older ones are masked in the background. */
export async function maskOldLogs(place: LogPaths, nowMs: number): Promise<void> {
  const mark = markFile(place.run)
  if ((await statEntry(inItsFolder(mark))) !== undefined) return
  const names = (await listNames(below(place.logs))).filter((name) => LOG_FILE.test(name))
  const files = await Promise.all(
    names.map(async (name) => {
      const path = join(place.logs, name)
      return { path, isRecent: nowMs - ((await statEntry(inItsFolder(path)))?.mtimeMs ?? 0) < RECENT_MS }
    }),
  )
  // Errors, for example on a full disk, do not prevent the engine's start. The next start tries again.
  const failed: string[] = []
  const mask = async (recent: boolean): Promise<void> => {
    for (const { path } of files.filter(({ isRecent }) => isRecent === recent)) {
      await maskFile(path, place).catch(async () => {
        failed.push(path)
        await removeEntry(inItsFolder(`${path}.masking`))
      })
    }
  }
  await mask(true)
  void mask(false)
    .then(() => (failed.length === 0 ? replaceOwned(mark, '', undefined) : undefined))
    .catch(() => {})
}
