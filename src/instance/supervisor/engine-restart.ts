/** Decides whether an engine that has crashed can start again on the same mount. */
import { runProgram } from '../../engine/process/program.ts'
import { writesBack } from '../messages/server-command.ts'
import { accountOf, type InstanceSettingsFile } from '../messages/settings-file.ts'
import { dataDirectoryOf } from '../resources/instance-folder.ts'

const SYNC_MS_MAX = 60_000

/** Upgrades of data are not repeated, and a processor of DSQL gets a new view of its base. */
export const restartsInPlace = (settings: InstanceSettingsFile): boolean =>
  settings.upgradesFrom === undefined && (settings.dsql === undefined || settings.role === 'writer')

/**
 * Syncs each file that has changed since the instance started. A killed process can leave half of a page in a cache that writes
 * back, which only a new mount discards: the file server ends when a sync finds one (`src/fuse/held-pages.ts`).
 * @throws Error unless all pages are whole
 */
export async function checkCachedPages(settings: InstanceSettingsFile): Promise<void> {
  if (!writesBack(settings)) return
  const minutes = Math.ceil(process.uptime() / 60) + 1
  const args = [dataDirectoryOf(settings.folder), '-type', 'f', '-mmin', `-${minutes}`, '-exec', 'sync', '{}', '+']
  const options = { account: accountOf(settings), folder: '/', deadlineMs: SYNC_MS_MAX }
  const { status } = await runProgram('find', args, options)
  if (status !== 0) throw new Error('the engine has crashed, and its cached pages could not be stored')
}
