/** Finds out whether a data directory contains unlogged relations. Each has an *init fork*, with which a recovery resets it. */
import { below, type ConfinedPath, listNames } from '../../../system/files/confined-files.ts'

const DATABASE = /^\d+$/
const INIT_FORK = /^\d+_init$/

/** Folders of databases: in `base`, and in each tablespace below a folder that is named after the version. */
async function databaseFolders(directory: string): Promise<ConfinedPath[]> {
  const inside = async (folder: ConfinedPath): Promise<ConfinedPath[]> =>
    (await listNames(folder)).map((name) => below(folder, name))
  const versions = await Promise.all((await inside(below(directory, 'pg_tblspc'))).map(inside))
  const folders = await Promise.all([below(directory, 'base'), ...versions.flat()].map(inside))
  // Other folders contain temporary files.
  return folders.flat().filter(({ names }) => DATABASE.test(names.at(-1) ?? ''))
}

/** @returns true also when the directory cannot be read, for example because a database is dropped meanwhile */
export async function hasUnloggedRelations(directory: string): Promise<boolean> {
  try {
    for (const folder of await databaseFolders(directory))
      if ((await listNames(folder)).some((name) => INIT_FORK.test(name))) return true
    return false
  } catch {
    return true
  }
}
