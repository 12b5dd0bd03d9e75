/**
 * Installs MySQL's own test suite (`mysql-test-run`, Debian's package `mysql-testsuite`) with a server of the same release into a
 * folder. It takes 0.8 GB.
 */
import { closeSync, lstatSync, openSync, readdirSync, readSync, renameSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makeTemporaryFolder, moveIntoPlace } from '../../../src/engine/installation/installation-folder.ts'
import { openPackages } from '../../../src/engine/mysql/installation/installation.ts'
import { PrivatePrograms } from '../../../src/engine/packages/private-programs.ts'

const PACKAGES = ['mysql-testsuite', 'mysql-server-core', 'mysql-client-core']
export const SUITE_FOLDER = 'usr/lib/mysql-test'
const PROGRAM_FOLDERS = ['usr/bin', 'usr/sbin', `${SUITE_FOLDER}/bin`]
/** Databases of earlier releases: the suite copies 300 MB of them for each server. */
const OLD_DATABASES = /\.zip$|^(?:bug36444172|instant_ddl|upgrade)$/
const ELF = '\x7fELF'

function isElf(path: string): boolean {
  if (!lstatSync(path).isFile()) return false
  const start = Buffer.alloc(ELF.length)
  const file = openSync(path, 'r')
  readSync(file, start)
  closeSync(file)
  return start.toString('latin1') === ELF
}

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`

/**
 * Replaces programs by scripts that start them with the libraries of the installation, as the suite starts programs by their path.
 * @param folder where `prefix` will be
 */
function wrapPrograms(prefix: string, folder: string): void {
  const programs = new PrivatePrograms(prefix)
  const paths = PROGRAM_FOLDERS.flatMap((each) => readdirSync(join(prefix, each)).map((name) => join(each, name)))
  for (const path of paths.filter((each) => isElf(join(prefix, each)))) {
    const renamed = `${path}.elf`
    renameSync(join(prefix, path), join(prefix, renamed))
    const command = programs
      .command(renamed)
      // The suite looks for the name in what the program prints.
      .map((each, i, all) => (all[i - 1] === '--argv0' ? join(folder, path) : each.replaceAll(prefix, folder)))
    writeFileSync(join(prefix, path), `#!/bin/sh\nexec ${command.map(quoted).join(' ')} "$@"\n`, { mode: 0o755 })
  }
}

/** Does nothing if the folder exists. */
export async function installSuite(folder: string): Promise<void> {
  if (lstatSync(folder, { throwIfNoEntry: false }) !== undefined) return
  const temporary = await makeTemporaryFolder(folder)
  try {
    // The suite is run by the host's perl.
    const client = await openPackages(temporary)
    const prefix = join(temporary, 'prefix')
    await client.install(PACKAGES, prefix)
    const samples = join(prefix, SUITE_FOLDER, 'std_data')
    for (const name of readdirSync(samples).filter((each) => OLD_DATABASES.test(each)))
      await rm(join(samples, name), { recursive: true })
    wrapPrograms(prefix, folder)
    await moveIntoPlace(prefix, folder)
  } finally {
    await rm(temporary, { recursive: true, force: true })
  }
}
