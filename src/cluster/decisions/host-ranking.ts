/**
 * Ranks hosts for an instance. Hosts get writers, and other instances, in proportion to their free memory or idle CPUs, whichever
 * is scarcer. Measurements lag behind, so the ranking also counts what the records have placed on a host. Pure.
 */
import type { ObservedMachine } from '../../host/interface/observed-machine.ts'
import { instanceClass } from '../../instance/resources/instance-classes.ts'
import { type InstanceRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { roleOf } from '../../records/clusters/writer-group.ts'

export type Placed = Pick<InstanceRecord, 'name' | 'cluster' | 'settings'>
export type PlacedRecords = Pick<ControlStore, 'cluster' | 'instances' | 'instancesOf'>

/** An instance uses at most this part of a host's memory, whatever its class. */
const MEMORY_SHARE = 1 / 2
/** Added before hosts are compared, so that differences between nearly exhausted hosts count for little. */
const BASE_BYTES = 512 << 20
const BASE_CPUS = 0.5
/** Weights are rounded to this, so that the noise of measurements does not decide between similar hosts. */
const WEIGHT_STEP = 1 / 4

interface HostLoad {
  readonly machine: ObservedMachine
  /** The other instances of the same cluster. */
  readonly siblings: number
  readonly instances: number
  readonly writers: number
  /** undefined: the host has not been measured. */
  readonly freeBytes: number | undefined
  readonly idleCpus: number | undefined
  readonly hasRoom: boolean
}

/** The first instance of a cluster becomes its writer. */
function isWriter({ name, cluster }: Placed, records: PlacedRecords): boolean {
  const record = records.cluster(cluster)
  if (record === undefined || record.secondary !== undefined) return false
  return record.writer === null || roleOf(record, name) === 'writer'
}

function loadOf(
  machine: ObservedMachine,
  others: readonly InstanceRecord[],
  placed: Placed,
  records: PlacedRecords,
): HostLoad {
  const running = others.filter(({ cluster }) => records.cluster(cluster)?.wanted === 'running')
  const counts = {
    machine,
    siblings: others.filter(({ cluster }) => cluster === placed.cluster).length,
    instances: running.length,
    writers: running.filter((each) => isWriter(each, records)).length,
  }
  if (machine.headroom === undefined) return { ...counts, freeBytes: undefined, idleCpus: undefined, hasRoom: true }
  const {
    memoryBytes,
    availableBytes,
    hasIdleProcessor,
    idleCpus = hasIdleProcessor ? undefined : 0,
  } = machine.headroom
  const bytesOf = ({ settings }: Placed): number =>
    Math.min(instanceClass(settings.instanceClass)?.memoryBytes ?? 0, memoryBytes * MEMORY_SHARE)
  const sum = (instances: readonly Placed[]): number => instances.reduce((bytes, each) => bytes + bytesOf(each), 0)
  const starting = running.filter(({ run, availableRun }) => run !== availableRun)
  // Engines fill their caches slowly, so the memory of their classes counts as used.
  const freeBytes = Math.max(0, Math.min(availableBytes - sum(starting), memoryBytes - sum(running)))
  return { ...counts, freeBytes, idleCpus, hasRoom: freeBytes >= bytesOf(placed) }
}

/** Returns a figure relative to the best host's, above 0 and up to 1. An unknown figure counts as the best. */
function shareOf(figure: 'freeBytes' | 'idleCpus', base: number, load: HostLoad, all: readonly HostLoad[]): number {
  const best = Math.max(...all.map((each) => each[figure] ?? 0))
  return ((load[figure] ?? best) + base) / (best + base)
}

function weightOf(load: HostLoad, all: readonly HostLoad[]): number {
  const share = Math.min(shareOf('freeBytes', BASE_BYTES, load, all), shareOf('idleCpus', BASE_CPUS, load, all))
  return Math.round(share / WEIGHT_STEP) * WEIGHT_STEP || share
}

/** Chooses the best of the machines for a new or moving instance, and the oldest among equals. @returns undefined without any */
export function bestMachine(
  machines: readonly ObservedMachine[],
  placed: Placed,
  records: PlacedRecords,
): ObservedMachine | undefined {
  if (machines.length <= 1) return machines[0]
  const others = records.instances().filter(({ name }) => name !== placed.name)
  const byMachine = Map.groupBy(others, machineOf)
  const loads = machines.map((each) => loadOf(each, byMachine.get(each.name) ?? [], placed, records))
  const peers = isWriter(placed, records) ? 'writers' : 'instances'
  const ranked = loads
    .map((load) => ({ ...load, cost: (load[peers] + 1) / weightOf(load, loads) }))
    .sort(
      (a, b) =>
        a.siblings - b.siblings ||
        Number(b.hasRoom) - Number(a.hasRoom) ||
        a.cost - b.cost ||
        a[peers] - b[peers] ||
        a.instances - b.instances,
    )
  return ranked[0]?.machine
}
