/**
 * Founds the cluster of etcd, and changes its members. The agent of each manager runs its member (`etcd-process.ts`), and
 * starts it for the first time only after one of these steps. All of them are repeatable, and change nothing in an external etcd.
 */
import { randomUUID } from 'node:crypto'
import { mkdirSync, rmSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { type CallOptions, type EtcdClient, EtcdError, type EtcdMember } from '../../system/etcd/etcd-client.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { UserError } from '../../system/user-error.ts'
import { placeOfCells } from '../../volume/registry/sqlite-pointer.ts'
import type { Home } from '../home/home.ts'
import { hasMemberData, memberFiles } from '../peers/etcd-member-folder.ts'
import { etcdClientUrl, etcdPeerUrl, type Machine } from '../peers/machine.ts'
import { readMembership } from '../peers/membership.ts'
import { usesExternalEtcd, withEtcd } from '../peers/open-etcd.ts'
import { installEtcd } from './etcd-program.ts'

/** Enough for a start, and for the copy of a database of some hundred MB. */
const CHANGE_MS = 60_000
const RETRY_PAUSE_MS = 100
const STATUS_MS = 2000

export const memberOf = (members: readonly EtcdMember[], machine: Machine): EtcdMember | undefined =>
  members.find(({ peerUrls }) => peerUrls.includes(etcdPeerUrl(machine)))

/** The read makes the member that answers catch up with all changes. It needs a quorum. */
export async function currentMembers(etcd: EtcdClient, options?: CallOptions): Promise<EtcdMember[]> {
  await etcd.get('members', options)
  return etcd.members(options)
}

/** Repeats `step` until it returns true. @throws UserError */
async function repeat(
  what: string,
  { timeoutMs = CHANGE_MS }: CallOptions,
  step: () => Promise<boolean>,
): Promise<void> {
  const endMs = performance.now() + timeoutMs
  for (let problem = 'the change was not confirmed'; ; await pause(RETRY_PAUSE_MS)) {
    try {
      if (await step()) return
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      problem = error.message
    }
    if (performance.now() > endMs) throw new UserError(`${what} within ${timeoutMs / 1000} s: ${problem}`)
  }
}

/**
 * Lets the agent start a new cluster with this machine as its only member, and waits until it answers. The agent must
 * have the membership. @throws UserError
 */
export async function foundEtcd(
  home: Home,
  options: CallOptions & { readonly isRestore?: boolean } = {},
): Promise<void> {
  const { folder, founding } = memberFiles(home)
  if (!hasMemberData(home) && !usesExternalEtcd(home)) {
    const { self, machines = [] } = readMembership(home) ?? {}
    const managers = machines.filter(({ isManager }) => isManager).map(({ name }) => name)
    if (managers.join() !== self) throw new UserError('only the single manager of a region can found etcd')
    if (!options.isRestore && placeOfCells(home.registry) !== 'here')
      throw new UserError(`the region already had etcd, but its data is no longer in ${folder}: restore a backup`)
    await installEtcd(home.root)
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeDurably(founding, randomUUID(), 0o600)
  }
  try {
    await withEtcd(home, (etcd) => repeat('etcd did not start', options, () => currentMembers(etcd).then(() => true)))
  } finally {
    rmSync(founding, { force: true })
  }
}

/**
 * Makes a manager a member, and waits until it votes. It gets its vote only when it runs and has all data, so a machine
 * that fails to start does not count for the quorum. Add one machine at a time. @throws UserError
 */
export async function addEtcdMember(home: Home, machine: Machine, options: CallOptions = {}): Promise<void> {
  if (usesExternalEtcd(home)) return
  await withEtcd(home, (etcd) =>
    repeat(`${machine.name} did not join etcd`, options, async () => {
      const members = await currentMembers(etcd)
      const member = memberOf(members, machine)
      const learner = members.find(({ isLearner }) => isLearner)
      if (member?.isLearner) {
        // etcd would also promote a learner that has ended after it had caught up.
        await etcd.status(etcdClientUrl(machine), { timeoutMs: STATUS_MS })
        await etcd.promoteLearner(member.id)
      } else if (member !== undefined) return true
      // etcd allows one learner. This one has failed to join earlier.
      else if (learner !== undefined) await etcd.removeMember(learner.id)
      else await etcd.addLearner(etcdPeerUrl(machine))
      return false
    }),
  )
}

/** Waits until a member that was restarted is in contact with a leader. @throws UserError */
export function untilMemberWorks(home: Home, machine: Machine, options: CallOptions = {}): Promise<void> {
  return withEtcd(home, (etcd) =>
    repeat(`etcd on ${machine.name} did not start`, options, async () => {
      const { leader } = await etcd.status(etcdClientUrl(machine), { timeoutMs: STATUS_MS })
      return leader !== undefined
    }),
  )
}

/** Counts the voters that are in contact with a leader. */
async function countWorking(etcd: EtcdClient, voters: readonly EtcdMember[]): Promise<number> {
  const statuses = await Promise.allSettled(
    voters.map(({ clientUrls }) => etcd.status(clientUrls[0] ?? '', { timeoutMs: STATUS_MS })),
  )
  return statuses.filter((each) => each.status === 'fulfilled' && each.value.leader !== undefined).length
}

/** Removes a member, running or not, unless the others would have no quorum. @throws UserError */
export async function removeEtcdMember(home: Home, machine: Machine, options: CallOptions = {}): Promise<void> {
  if (usesExternalEtcd(home)) return
  await withEtcd(home, (etcd) =>
    repeat(`${machine.name} did not leave etcd`, options, async () => {
      const members = await currentMembers(etcd)
      const member = memberOf(members, machine)
      if (member === undefined) return true
      const others = members.filter((each) => each !== member && !each.isLearner)
      if (others.length === 0) throw new UserError(`${machine.name} has the last member of etcd`)
      if (2 * (await countWorking(etcd, others)) <= others.length)
        throw new EtcdError('Refused', 'the other members that respond would have no quorum')
      await etcd.removeMember(member.id)
      return false
    }),
  )
}
