/** Prepares the data directory and the local folders of an instance for its first server process. */
import { makeOwnedFolder } from '../../system/files/owned-files.ts'
import type { EngineInstance } from '../interface/database-engine.ts'
import { EngineError } from '../interface/engine-error.ts'
import { checkDataDirectory, createDataDirectory } from './files/data-directory.ts'
import type { PostgresBinaries } from './installation/binaries.ts'
import { ensureTemplate } from './installation/template.ts'

/** Creates the database of a writer that has none. @throws EngineError */
export async function prepareData(binaries: PostgresBinaries, { paths, role, account }: EngineInstance): Promise<void> {
  try {
    await checkDataDirectory(paths.data, binaries.version)
  } catch (error) {
    if (role === 'reader' || !(error instanceof EngineError) || error.code !== 'NotADataDirectory') throw error
    await createDataDirectory(await ensureTemplate(binaries), paths.data, account)
  }
  // The members of the cluster are written there before the first start.
  await makeOwnedFolder(paths.run, account)
}
