/** Prepares an upgrade to another major version while the database is used. */
import type { Account } from '../../../system/process/account.ts'
import type { VersionChange } from '../../interface/engine.ts'
import { completeInstallation, installPostgres } from '../installation/binaries.ts'
import { addDebianPackages } from '../installation/debian-build.ts'
import { ensureTemplate } from '../installation/template.ts'
import type { SessionAddress } from '../sql/session.ts'
import { selectVersion } from '../versions/versions.ts'
import { earlierPrograms } from './earlier-programs.ts'
import { checkUpgrade, packagesFor } from './upgrade-check.ts'

/** @throws EngineError with everything that prevents the upgrade */
export async function prepareUpgrade(
  home: string,
  { from, to }: VersionChange,
  socket: SessionAddress,
  account: Account | undefined,
): Promise<void> {
  const target = await installPostgres(home, selectVersion(to), account)
  await ensureTemplate(target)
  // Without a network, the check names the extensions that are missing, if the databases use any of them.
  await completeInstallation(target).catch(() => {})
  const packages = packagesFor(await checkUpgrade(socket, target))
  if (packages.length > 0) await addDebianPackages(target.version, target.folder, packages)
  await earlierPrograms(home, from, account)
}
