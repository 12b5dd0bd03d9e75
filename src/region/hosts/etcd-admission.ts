/** Compares the etcd of a joining host with the region's: any host may become a manager. */
import { etcdHealth, versionsOf } from '../../host/etcd/etcd-health.ts'
import { compareVersions, isVersion, memberProblem, weaknessOf } from '../../host/etcd/etcd-versions.ts'
import type { Home } from '../../host/home/home.ts'
import { usesExternalEtcd } from '../../host/peers/open-etcd.ts'
import { invalidField } from '../../system/text/json-fields.ts'
import { UserError } from '../../system/user-error.ts'

/**
 * @param version `JoinRequest.etcdVersion`
 * @returns notes for the operator @throws UserError, SystemError `InvalidField`
 */
export async function checkJoiningEtcd(home: Home, version: unknown): Promise<string[]> {
  if (usesExternalEtcd(home)) return []
  const versions = versionsOf(await etcdHealth(home)).sort(compareVersions)
  const [oldest] = versions
  if (oldest === undefined) throw new UserError("the region's etcd does not tell its version: try again")
  if (version === undefined)
    return [`this version of Borealis does not report its etcd, which must have the minor version of ${oldest}`]
  if (typeof version !== 'string' || !isVersion(version)) return invalidField('etcdVersion', 'a version such as 3.5.30')
  const problem = memberProblem(version, versions)
  if (problem !== undefined)
    throw new UserError(`${problem}: set BOREALIS_ETCD on this machine to the path of etcd ${versions.at(-1)}`)
  const weakness = weaknessOf(version)
  return weakness === undefined ? [] : [`etcd ${version} ${weakness}: see borealis host upgrade-etcd --help`]
}
