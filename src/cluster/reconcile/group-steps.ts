/** Carries out the steps that only multi-master clusters have. Each can be interrupted and repeated. */
import { setTimeout as pause } from 'node:timers/promises'
import type { InstanceHosts } from '../../host/interface/host-agent.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { lsn, type VolumeId } from '../../protocol/lsn.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { type MemberData, memberOf } from '../../records/clusters/writer-group.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { type GroupDecision, groupDecision } from '../decisions/group-decision.ts'
import type { GroupAction } from '../decisions/plan-steps.ts'
import { removeVolume } from '../volumes/volume-removal.ts'

export interface GroupStepDependencies {
  readonly store: ControlStore
  readonly hosts: Pick<InstanceHosts, 'tell'>
  readonly volumes: Volumes
  readonly snapshots: { releaseVolume(volume: VolumeId): Promise<boolean> }
}

type Decide = (decision: GroupDecision) => void

/** An order is sent again until the report has it, which takes a few milliseconds. The next order waits this long, too. */
const ORDER_PAUSE_MS = 5
const SNAPSHOT_PAUSE_MS = 500

async function branchMember(
  { store, volumes }: GroupStepDependencies,
  { instance: name, source }: GroupAction & { readonly do: 'branch-member' },
  decide: Decide,
): Promise<void> {
  const instance = store.instance(name)
  const find = () => instance && memberOf(store.cluster(store.instance(name)?.cluster ?? '') ?? {}, instance)
  const change = (data: MemberData): void =>
    instance && decide(groupDecision({ is: 'data-changed', member: instance.resourceId, data }))
  if (find()?.data.is === 'missing') {
    const from = { volume: source, lsn: await volumes.acknowledgedHead(source) }
    // The member may have been removed meanwhile.
    if (find()?.data.is === 'missing') change({ is: 'branching', volume: volumes.newId(), from })
  }
  const data = find()?.data
  if (data?.is !== 'branching') return
  try {
    await volumes.branch(data.from.volume, lsn(data.from.lsn), data.volume)
  } catch (error) {
    // The point is no longer kept, so it was not pinned.
    const isGone = error instanceof VolumeError && ['NotFound', 'ReadPointTooOld'].includes(error.code)
    if (isGone) change({ is: 'missing' })
    throw error
  }
  change({ is: 'branched', volume: data.volume })
}

export async function carryOutGroupStep(
  dependencies: GroupStepDependencies,
  step: GroupAction,
  decide: Decide,
): Promise<void> {
  const { hosts, volumes, snapshots } = dependencies
  switch (step.do) {
    case 'order':
      hosts.tell(step.instance, { do: 'group', command: step.command })
      return pause(ORDER_PAUSE_MS)
    case 'branch-member':
      return branchMember(dependencies, step, decide)
    case 'dispose-volume': {
      const { volume, isFormer } = step
      if (!isFormer && !(await snapshots.releaseVolume(volume))) return pause(SNAPSHOT_PAUSE_MS)
      // A former volume may have expired already.
      if (isFormer && (await volumes.list()).includes(volume)) await volumes.retire(volume)
      else await removeVolume(volumes, volume)
      return decide(groupDecision({ is: 'volume-disposed', volume }))
    }
  }
}
