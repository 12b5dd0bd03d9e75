/**
 * When the host of an instance counts as lost. A silent host may still run its instances, and it may be the control plane that
 * is cut off. Pure.
 */
import type { ObservedMachine } from '../../host/interface/observed-machine.ts'
import { type InstanceRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import type { ClusterState } from './cluster-state.ts'
import { isInMaintenance } from './maintenance.ts'

export type HostState =
  | { readonly is: 'answering'; readonly machine: ObservedMachine }
  /** The control plane has not heard from the host yet. */
  | { readonly is: 'unknown' }
  /** The host does not answer, but its instances stay there. */
  | { readonly is: 'silent' }
  /** `forMs` is infinite for a machine that was removed from the region. */
  | { readonly is: 'lost'; readonly forMs: number }

/**
 * Whether at least half of all machines have answered since one fell silent. A control plane that was cut off gets its
 * connections back one by one, so these machines must also have been answering for some time.
 */
function isLossConfirmed(silent: ObservedMachine, { machines, nowMs, timeouts }: ClusterState): boolean {
  const witnesses = machines.filter(
    ({ contact, sinceMs, answeredAtMs }) =>
      contact === 'answers' && answeredAtMs >= silent.sinceMs && nowMs - sinceMs >= timeouts.hostSilentMs,
  )
  return 2 * witnesses.length >= machines.length
}

export function hostOf(instance: InstanceRecord, state: ClusterState): HostState {
  const name = machineOf(instance)
  const machine = state.machines.find((each) => each.name === name)
  if (machine === undefined) return { is: 'lost', forMs: Number.POSITIVE_INFINITY }
  if (machine.contact === 'answers') return { is: 'answering', machine }
  if (machine.contact === 'unknown') return { is: 'unknown' }
  const isLost = state.hasLocalData !== true && !isInMaintenance(instance, state) && isLossConfirmed(machine, state)
  return isLost ? { is: 'lost', forMs: state.nowMs - machine.sinceMs } : { is: 'silent' }
}

export const lossReason = (instance: InstanceRecord, { forMs }: HostState & { readonly is: 'lost' }): string =>
  `its host ${machineOf(instance)} ${Number.isFinite(forMs) ? 'does not respond' : 'was removed'}`
