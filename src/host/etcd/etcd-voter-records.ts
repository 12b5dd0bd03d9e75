/**
 * etcd 3.5.1 to 3.5.19 keep a promoted member as a learner in the store that 3.6 reads (https://github.com/etcd-io/etcd/issues/19557).
 * A later 3.5 corrects a record when that member starts, but only on members that are upgraded by then. So after a rolling upgrade,
 * the last member still has the earlier ones as learners.
 */
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import type { MemberHealth } from './etcd-health.ts'
import { currentMembers } from './etcd-members.ts'
import { repairsMembers } from './etcd-versions.ts'

const CHANGE = { timeoutMs: 60_000 }

/** Stores the records of all voters again, if all members respond and would keep them. @returns whether it did @throws EtcdError */
export async function repairVoterRecords(etcd: EtcdClient, members: readonly MemberHealth[]): Promise<boolean> {
  if (!members.every(({ status }) => status !== undefined && repairsMembers(status.version))) return false
  for (const each of await currentMembers(etcd, CHANGE)) if (!each.isLearner) await etcd.rewriteMember(each, CHANGE)
  return true
}
