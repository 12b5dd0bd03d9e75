/** Finds `ip` of iproute2, which is installed from the distribution into a private folder unless the machine has it. */
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { makeTemporaryFolder, moveIntoPlace } from '../../../src/engine/installation/installation-folder.ts'
import { PackageClient } from '../../../src/engine/packages/package-client.ts'
import { HOST_REPOSITORIES } from '../../../src/engine/packages/package-source.ts'
import { PrivatePrograms } from '../../../src/engine/packages/private-programs.ts'
import { engineHome } from '../engines/postgres-instance.ts'

/** Scripts of packages are not run, so their interpreters are not needed. */
const OMITTED = ['debconf', 'perl', 'perl-base']

/** Installs a package of the distribution, unless the folder exists. @throws EngineError */
export async function installPackage(name: string, folder: string): Promise<PrivatePrograms> {
  if (!existsSync(folder)) {
    const temporary = await makeTemporaryFolder(folder)
    try {
      const [index, prefix] = [join(temporary, 'index'), join(temporary, 'prefix')]
      await mkdir(index)
      const client = await PackageClient.open({ folder: index, source: HOST_REPOSITORIES, omitted: OMITTED })
      await client.install([name], prefix)
      await moveIntoPlace(prefix, folder)
    } finally {
      await rm(temporary, { recursive: true, force: true })
    }
  }
  return new PrivatePrograms(folder)
}

/** @returns the command line @throws EngineError when it cannot be installed */
export async function installIp(folder: string): Promise<readonly [string, ...string[]]> {
  const programs = await installPackage('iproute2', folder)
  return programs.command(existsSync(join(folder, 'usr/bin/ip')) ? 'usr/bin/ip' : 'bin/ip')
}

function findInstalled(name: string): string | undefined {
  const folders = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin']
  return folders.map((folder) => join(folder, name)).find((path) => existsSync(path))
}

/** @returns the command line @throws EngineError when it cannot be installed */
export async function findIp(): Promise<readonly [string, ...string[]]> {
  const found = findInstalled('ip')
  return found === undefined ? installIp(join(enginesFolder(engineHome), 'iproute2')) : [found]
}

/** Finds `tc`, which is in the same package. @returns the command line */
export async function findTc(): Promise<readonly [string, ...string[]]> {
  const found = findInstalled('tc')
  if (found !== undefined) return [found]
  const folder = join(enginesFolder(engineHome), 'iproute2')
  await installIp(folder)
  return new PrivatePrograms(folder).command(existsSync(join(folder, 'usr/sbin/tc')) ? 'usr/sbin/tc' : 'sbin/tc')
}
