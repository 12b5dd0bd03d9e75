/** The zone and the machine of an instance (docs/operate/several-hosts.md#placement). Pure. */
import type { ObservedMachine } from '../../host/interface/observed-machine.ts'
import { FIRST_MACHINE, machinesOfZone } from '../../host/peers/machine.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { bestMachine, type Placed, type PlacedRecords } from './host-ranking.ts'
import { preferred } from './maintenance.ts'

const usableMachines = (machines: readonly ObservedMachine[]): readonly ObservedMachine[] =>
  preferred(
    machines.filter(({ state, contact }) => state === 'active' && contact === 'answers'),
    (each) => each,
  )

/** The answering machines that can get an instance of a zone: those of the zone, otherwise those of other zones. */
export function destinations(machines: readonly ObservedMachine[], zone: string): readonly ObservedMachine[] {
  const usable = usableMachines(machines)
  const own = usable.filter((each) => each.zone === zone)
  return own.length > 0 ? own : usable
}

export interface PlacementState {
  readonly zones: readonly string[]
  readonly machines: readonly ObservedMachine[]
  readonly records: PlacedRecords
  readonly cluster: ClusterRecord
  /** @see ClusterState.hasLocalData */
  readonly hasLocalData?: boolean
}

/** The zones with the fewest instances of a cluster. */
function leastUsedZones({ zones, records, cluster }: PlacementState): readonly string[] {
  const instances = records.instancesOf(cluster.name)
  const count = (zone: string): number => instances.filter((each) => each.zone === zone).length
  const least = Math.min(...zones.map(count))
  return zones.filter((zone) => count(zone) === least)
}

/** @returns undefined if there is a choice */
function fixedMachine({ machines, cluster, hasLocalData }: PlacementState): string | undefined {
  if (hasLocalData === true) return FIRST_MACHINE
  if (cluster.isTemporary === true) return machines.find(({ isLocal }) => isLocal)?.name ?? FIRST_MACHINE
  return machines.length > 1 ? undefined : (machines[0]?.name ?? FIRST_MACHINE)
}

/**
 * Places a new instance. If no machine answers, the instance waits for one of its zone.
 * @param requestedZone default: one of those with the fewest instances of the cluster
 */
export function placeInstance(
  state: PlacementState,
  instance: Placed,
  requestedZone?: string,
): Required<Pick<InstanceRecord, 'zone' | 'machine'>> {
  const { machines, records } = state
  const zones = requestedZone === undefined ? leastUsedZones(state) : [requestedZone]
  const [zone = ''] = zones
  const fixed = fixedMachine(state)
  if (fixed !== undefined) return { zone, machine: fixed }
  const usable = usableMachines(machines)
  const inZones = usable.filter((each) => zones.includes(each.zone))
  const best = bestMachine(inZones, instance, records)
  if (best !== undefined) return { zone: best.zone, machine: best.name }
  const substitute = bestMachine(usable, instance, records) ?? machinesOfZone(machines, zone)[0]
  return { zone, machine: substitute?.name ?? FIRST_MACHINE }
}
