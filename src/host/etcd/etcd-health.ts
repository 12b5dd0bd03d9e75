/** The health of the members of etcd, as each of them reports it. */
import { readEtcdAccessFile } from '../../system/etcd/etcd-access-file.ts'
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import { etcdClientUrl } from '../peers/machine.ts'
import { peerFiles, readMembership } from '../peers/membership.ts'
import { withEtcd } from '../peers/open-etcd.ts'

const STATUS_MS = 2000

export interface MemberHealth {
  /** The name of the manager, or the URL of a member of an external etcd. */
  readonly machine: string
  /** `no-leader`: it runs, but is not in contact with a quorum. */
  readonly state: 'leader' | 'follower' | 'learner' | 'no-leader' | 'unreachable'
  readonly databaseBytes: number | null
  /** Alarms of etcd, or the reason why it is unreachable. */
  readonly problems: readonly string[]
}

async function healthOf(etcd: EtcdClient, machine: string, url: string): Promise<MemberHealth> {
  try {
    const { id, leader, isLearner, databaseBytes, errors } = await etcd.status(url, { timeoutMs: STATUS_MS })
    const role = isLearner ? 'learner' : leader === id ? 'leader' : 'follower'
    return { machine, state: leader === undefined ? 'no-leader' : role, databaseBytes, problems: errors }
  } catch (error) {
    return { machine, state: 'unreachable', databaseBytes: null, problems: [messageOf(error)] }
  }
}

/** Takes at most 2 s, and needs no quorum. @returns none in a region of a single machine */
export async function etcdHealth(home: Home): Promise<MemberHealth[]> {
  const managers = readMembership(home)?.machines.filter(({ isManager }) => isManager)
  if (managers === undefined) return []
  const { isExternal, endpoints } = readEtcdAccessFile(peerFiles(home).etcd)
  const members = isExternal
    ? endpoints.map((url) => ({ name: url, url }))
    : managers.map((machine) => ({ name: machine.name, url: etcdClientUrl(machine) }))
  return withEtcd(home, (etcd) => Promise.all(members.map(({ name, url }) => healthOf(etcd, name, url))))
}
