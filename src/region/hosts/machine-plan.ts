/** Decisions about the machines of a region: the zone of a new one, and which of them are managers. Pure. */
import type { MachineList, MachineRecord } from '../../records/machines/machine-records.ts'
import { ZONES } from '../storage/storage-layout.ts'

/** Two managers would stop when either is lost, so there is one until there can be three. */
const MANAGERS = 3

export const machineName = (number: number): string => `host-${number}`

/** Returns the names of all former machines. Names are numbered and never used again, so they need no record. */
export const removedMachines = ({ joined, machines }: MachineList): string[] =>
  Array.from({ length: joined }, (_, i) => machineName(i + 1)).filter((name) =>
    machines.every((each) => each.name !== name),
  )

/** The zone with the fewest machines. */
export function zoneForNewMachine(machines: readonly MachineRecord[]): string {
  const count = (zone: string): number =>
    machines.filter((each) => each.zone === zone && each.stage !== 'draining').length
  return ZONES.reduce((best, zone) => (count(zone) < count(best) ? zone : best))
}

/**
 * Chooses managers in as many zones as possible. A manager that is silent stays one until it is removed, as it may return.
 * @param answers whether a machine's agent answers
 * @param isInMaintenance such a machine takes no part in an exchange that only spreads the managers over more zones
 */
export function wantedManagers(
  machines: readonly MachineRecord[],
  answers: (name: string) => boolean,
  isInMaintenance: (name: string) => boolean = () => false,
): string[] {
  const active = machines.filter(({ stage }) => stage === 'active')
  const managers = active.filter(({ isManager }) => isManager)
  const others = active.filter(({ name, isManager }) => !isManager && answers(name))
  const candidates = [
    ...managers.filter(({ name }) => answers(name)),
    ...managers.filter(({ name }) => !answers(name)),
    ...others,
  ]
  const firstOfZones = candidates.filter((each) => candidates.find(({ zone }) => zone === each.zone) === each)
  const ranked = [...new Set([...firstOfZones, ...candidates])]
  // Two managers wait for the third that replaces a lost one.
  const fewer = machines.some(({ stage }) => stage === 'joining') ? Math.max(1, managers.length) : 1
  const best = ranked.slice(0, ranked.length >= MANAGERS ? MANAGERS : fewer)
  const exchanged = active.filter((each) => each.isManager !== best.includes(each))
  const isPostponed = managers.length === MANAGERS && exchanged.some(({ name }) => isInMaintenance(name))
  return (isPostponed ? managers : best).map(({ name }) => name)
}

export interface ManagerChange {
  readonly machine: string
  readonly isManager: boolean
}

/**
 * Returns the next change of one member of etcd. Managers are added before others are removed, except for silent ones: each
 * member raises the quorum.
 */
export function nextManagerChange(
  machines: readonly MachineRecord[],
  answers: (name: string) => boolean,
  isInMaintenance?: (name: string) => boolean,
): ManagerChange | undefined {
  const wanted = wantedManagers(machines, answers, isInMaintenance)
  if (!wanted.some(answers)) return undefined
  const unwanted = machines.filter(({ name, isManager }) => isManager && !wanted.includes(name))
  const silent = unwanted.find(({ name }) => !answers(name))
  const missing = machines.find(({ name, isManager }) => !isManager && wanted.includes(name))
  if (silent === undefined && missing !== undefined) return { machine: missing.name, isManager: true }
  const removed = silent ?? unwanted[0]
  return removed && { machine: removed.name, isManager: false }
}
