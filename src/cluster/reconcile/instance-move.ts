/** Carries out the move of an instance to another machine (`decisions/instance-moves.ts`). */
import type { InstanceHosts } from '../../host/interface/host-agent.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { Decision } from '../decisions/decision.ts'
import { bestMachine } from '../decisions/host-ranking.ts'
import type { Move } from '../decisions/plan-steps.ts'

/** Chooses the machine and the address. @returns undefined if the instance, or all of its destinations, no longer exist */
export function decisionToMove(
  { store, hosts }: { readonly store: ControlStore; readonly hosts: Pick<InstanceHosts, 'newAddress' | 'machines'> },
  { instance, to, why, isLost }: Move,
): Decision | undefined {
  const record = store.instance(instance)
  const candidates = hosts.machines().filter(({ name }) => to.includes(name))
  const machine = record && bestMachine(candidates, record, store)?.name
  if (machine === undefined) return undefined
  return { kind: 'moved', instance, machine, address: hosts.newAddress(store.addresses(), machine), why, isLost }
}
