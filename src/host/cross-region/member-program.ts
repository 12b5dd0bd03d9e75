/** Chooses the program for this host's members of cross-region etcd. */
import { UserError } from '../../system/user-error.ts'
import { downloadEtcd, findEtcd, isEtcdNamed, type VersionCheck } from '../etcd/etcd-program.ts'
import { crossRegionProblem } from '../etcd/etcd-versions.ts'
import type { Home } from '../home/home.ts'
import { storedMembers } from '../peers/cross-region-folder.ts'
import { hasMemberData } from '../peers/etcd-member-folder.ts'

/** @see CrossRegionOperations.installCrossRegionEtcd */
export async function installCrossRegionEtcd(home: Home, versions: readonly string[]): Promise<string> {
  const check: VersionCheck = (version) => crossRegionProblem(version, versions)
  const found = await findEtcd(home.root)
  if (found !== undefined) {
    const problem = check(found.version)
    if (problem === undefined) return found.version
    // A member never changes its release unasked.
    if (hasMemberData(home)) throw new UserError(`${problem}: see borealis host upgrade-etcd`)
    if (isEtcdNamed() || storedMembers(home).length > 0)
      throw new UserError(`${problem}: set BOREALIS_ETCD to another release`)
  }
  return (await downloadEtcd(home.root, check)).version
}
