/**
 * If root has started the region, engines run as other users, which need access to the folders above the home. Some folders
 * do not permit that, such as root's own on most machines. While the region runs, their modes allow passing through
 * (`chmod o+x`), but not listing or reading.
 */
import { chmodSync, realpathSync, statSync } from 'node:fs'
import { foldersTo } from '../../system/process/account.ts'
import { UserError } from '../../system/user-error.ts'
import type { HostChanges, HostSetting } from './host-changes.ts'

export const FOLDER_MODE = 'folder-mode'
const OTHERS_SEARCH = 0o001

const text = (mode: number): string => mode.toString(8).padStart(4, '0')

export const folderMode: HostSetting = {
  read: (folder) => {
    const found = statSync(folder, { throwIfNoEntry: false })
    return found === undefined ? undefined : text(found.mode & 0o7777)
  },
  write: (folder, mode) => chmodSync(folder, Number.parseInt(mode, 8)),
  describe: (folder, before, after) =>
    `mode of ${folder}: ${after} instead of ${before}, so that engines can pass through it`,
}

/** @param path a folder that engines use @throws UserError when the mode of a folder above it cannot be changed */
export async function openFolders(changes: HostChanges, path: string): Promise<void> {
  if (process.getuid?.() !== 0) return
  for (const folder of new Set([...foldersTo(path), ...foldersTo(realpathSync(path))])) {
    try {
      // Also for an open folder: another home may have opened it, and must not close it when it stops.
      await changes.apply(FOLDER_MODE, folder, (now) => {
        const mode = Number.parseInt(now, 8)
        return (mode & OTHERS_SEARCH) === 0 ? text(mode | OTHERS_SEARCH) : undefined
      })
    } catch (cause) {
      const problem = `the users of engines cannot pass through ${folder}, and its mode cannot be changed`
      throw new UserError(`${problem}: choose a BOREALIS_HOME elsewhere`, { cause })
    }
  }
}
