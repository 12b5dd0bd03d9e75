/** Tells operators what is wrong with etcd. Any host can find that out: during an alarm, there is no active manager to ask. */
import type { Home } from '../home/home.ts'
import { usesExternalEtcd, withEtcd } from '../peers/open-etcd.ts'
import { alarmsOf, type MemberHealth } from './etcd-health.ts'
import { weaknessOf } from './etcd-versions.ts'
import { hasForeignKeys, SHARED_ETCD } from './external-etcd.ts'

const SHARING_CHECK = { timeoutMs: 2000 }

/** Returns false also if etcd does not respond. */
async function isShared(home: Home, members: readonly MemberHealth[]): Promise<boolean> {
  if (!usesExternalEtcd(home) || members.every(({ status }) => status?.leader === undefined)) return false
  return withEtcd(home, (etcd) => hasForeignKeys(etcd, SHARING_CHECK)).catch(() => false)
}

/** Returns a line for each alarm, with its remedy, and one for an external etcd that managers do not maintain. */
export async function alarmWarnings(home: Home, members: readonly MemberHealth[]): Promise<string[]> {
  const shared = await isShared(home, members)
  const remedies: Readonly<Record<string, string>> = {
    NOSPACE: shared
      ? 'its data is intact; free space with etcdctl compact, defrag and alarm disarm'
      : 'its data is intact, and running managers free space by themselves; logs/region.log says if they cannot',
    CORRUPT: 'the data of its members differs; discard it, and restore a backup (see docs/operate/etcd.md#alarms)',
  }
  const lines = alarmsOf(members).map(
    (alarm) => `etcd has the alarm ${alarm} and rejects writes: ${remedies[alarm] ?? "see etcd's log"}`,
  )
  return shared ? [...lines, SHARED_ETCD] : lines
}

/** Returns a line for each release that should be upgraded. */
export function versionWarnings(home: Home, members: readonly MemberHealth[]): string[] {
  const remedy = usesExternalEtcd(home) ? 'upgrade it' : 'use borealis host upgrade-etcd on each host'
  return [...Map.groupBy(members, ({ status }) => status?.version)].flatMap(([version, same]) => {
    const weakness = version && weaknessOf(version)
    const names = same.map(({ machine }) => machine).join(', ')
    return weakness ? [`etcd ${version} on ${names} ${weakness}: ${remedy}`] : []
  })
}
