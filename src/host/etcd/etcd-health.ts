/** The health of the members of etcd, as each of them reports it. */
import { readEtcdAccessFile } from '../../system/etcd/etcd-access-file.ts'
import type { EtcdClient, MemberStatus } from '../../system/etcd/etcd-client.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import { etcdClientUrl, type Machine } from '../peers/machine.ts'
import { peerFiles, readMembership } from '../peers/membership.ts'
import { withEtcd } from '../peers/open-etcd.ts'

const STATUS_MS = 2000

export interface MemberHealth {
  /** The name of the manager or the region, or the URL of a member of an external etcd. */
  readonly machine: string
  readonly url: string
  /** `no-leader`: it runs, but is not in contact with a quorum. */
  readonly state: 'leader' | 'follower' | 'learner' | 'no-leader' | 'unreachable'
  /** undefined while it is unreachable. */
  readonly status: MemberStatus | undefined
  readonly databaseBytes: number | null
  /** Alarms of etcd, or the reason why it is unreachable. */
  readonly problems: readonly string[]
}

export async function healthOf(
  etcd: EtcdClient,
  machine: string,
  url: string,
  timeoutMs = STATUS_MS,
): Promise<MemberHealth> {
  try {
    const status = await etcd.status(url, { timeoutMs })
    const { id, leader, isLearner, databaseBytes, errors } = status
    const role = isLearner ? 'learner' : leader === id ? 'leader' : 'follower'
    return { machine, url, state: leader === undefined ? 'no-leader' : role, status, databaseBytes, problems: errors }
  } catch (error) {
    return { machine, url, state: 'unreachable', status: undefined, databaseBytes: null, problems: [messageOf(error)] }
  }
}

/**
 * Takes at most 2 s, and needs no quorum.
 * @param client default: one with new connections
 * @returns none in a region of a single machine
 */
export async function etcdHealth(home: Home, client?: EtcdClient): Promise<MemberHealth[]> {
  const managers = readMembership(home)?.machines.filter(({ isManager }) => isManager)
  if (managers === undefined) return []
  const { isExternal, endpoints } = readEtcdAccessFile(peerFiles(home).etcd)
  const members = isExternal
    ? endpoints.map((url) => ({ name: url, url }))
    : managers.map((machine) => ({ name: machine.name, url: etcdClientUrl(machine) }))
  const ask = (etcd: EtcdClient) => Promise.all(members.map(({ name, url }) => healthOf(etcd, name, url)))
  return client === undefined ? withEtcd(home, ask) : ask(client)
}

export const votes = ({ state }: MemberHealth): boolean => state === 'leader' || state === 'follower'

/** Whether a manager's member votes, and has everything that this host's member had a moment before. */
export function hasCaughtUp(home: Home, own: Machine, manager: Machine): Promise<boolean> {
  return withEtcd(home, async (etcd) => {
    const { status: before } = await healthOf(etcd, own.name, etcdClientUrl(own))
    const member = await healthOf(etcd, manager.name, etcdClientUrl(manager))
    return before !== undefined && votes(member) && (member.status?.revision ?? 0) >= before.revision
  })
}

/** Returns the releases of the members that respond. */
export const versionsOf = (members: readonly MemberHealth[]): string[] =>
  members.flatMap(({ status }) => status?.version ?? [])

/** An alarm applies to the whole cluster. A member without a leader may not know that it has ended, so it counts only if all are. */
export function alarmsOf(members: readonly MemberHealth[]): string[] {
  const current = members.filter(({ status }) => status?.leader !== undefined)
  return [...new Set((current.length > 0 ? current : members).flatMap(({ status }) => status?.alarms ?? []))].sort()
}
