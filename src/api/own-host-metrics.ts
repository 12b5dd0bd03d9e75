/** The series of `/metrics` that a host measures itself. They name no cluster or instance, so they belong to no account. */
import { Counter, Gauge, Registry } from 'prom-client'

export interface OwnHostFigures {
  readonly host: string
  readonly version: string
  readonly cpus: number
  /** The time for which all CPUs together were not idle. */
  readonly cpuSeconds: number
  readonly memoryBytes: number
  readonly availableMemoryBytes: number
  /** The file system of the home. */
  readonly diskBytes: number
  readonly freeDiskBytes: number
  /** null while the agent does not respond. */
  readonly processes: {
    readonly instances: readonly { readonly role: string; readonly state: string; readonly isWaiting: boolean }[]
    readonly zones: readonly { readonly zone: string; readonly state: string }[]
  } | null
  /** null on a single host. */
  readonly hasEtcdLeader: boolean | null
  /** null on a single host, and while no member responds. */
  readonly etcdAlarms: readonly string[] | null
}

/** The place of the active manager, as seen from a host. */
export type ManagerContact = 'local' | 'remote' | 'none'

export const METRICS_CONTENT_TYPE = Registry.PROMETHEUS_CONTENT_TYPE

export function formatOwnHostMetrics(figures: OwnHostFigures, manager: ManagerContact): Promise<string> {
  const { host, processes, hasEtcdLeader, etcdAlarms } = figures
  const registry = new Registry()
  const gauge = (name: string, help: string, ...labels: string[]) =>
    new Gauge({ name, help, labelNames: ['host', ...labels], registers: [registry] })
  const set = (name: string, help: string, value: number | boolean | null): void => {
    const made = gauge(name, help)
    if (value !== null) made.set({ host }, Number(value))
  }
  gauge('borealis_host_info', '1, with the version of Borealis.', 'version').set({ host, version: figures.version }, 1)
  set('borealis_host_manager_reachable', '1 if the active manager has responded to this host.', manager !== 'none')
  set('borealis_host_manager_active', '1 if the active manager runs on this host, and responds.', manager === 'local')
  set('borealis_host_etcd_has_leader', '1 if this host reaches an etcd member that has a leader.', hasEtcdLeader)
  // An alarm leaves no active manager that could report it.
  const alarms = gauge('borealis_etcd_alarm', '1 while etcd has this alarm, and rejects writes.', 'alarm')
  if (etcdAlarms !== null)
    for (const alarm of ['NOSPACE', 'CORRUPT']) alarms.set({ host, alarm }, Number(etcdAlarms.includes(alarm)))
  set('borealis_host_agent_up', '1 while the agent of this host responds.', processes !== null)
  set('borealis_host_cpus', 'CPUs of this host.', figures.cpus)
  new Counter({
    name: 'borealis_host_cpu_seconds_total',
    help: 'CPU time of all programs on this host.',
    labelNames: ['host'],
    registers: [registry],
  }).inc({ host }, figures.cpuSeconds)
  set('borealis_host_memory_bytes', 'Memory of this host, or the limit of its cgroup.', figures.memoryBytes)
  set('borealis_host_memory_available_bytes', 'Memory that is free or can be reclaimed.', figures.availableMemoryBytes)
  set('borealis_host_disk_bytes', "Size of the home's file system.", figures.diskBytes)
  set('borealis_host_disk_free_bytes', "Free space on the home's file system.", figures.freeDiskBytes)

  const instances = gauge('borealis_host_instances', 'Instances that run on this host.', 'role', 'state')
  const waiting = gauge('borealis_host_instances_waiting', 'Instances that wait for a storage quorum.', 'role')
  const zones = gauge('borealis_host_storage_zone_up', '1 while the process of a storage zone runs.', 'zone')
  if (processes !== null) for (const role of ['writer', 'reader']) waiting.set({ host, role }, 0)
  for (const { role, state, isWaiting } of processes?.instances ?? []) {
    instances.inc({ host, role, state })
    if (isWaiting) waiting.inc({ host, role })
  }
  for (const { zone, state } of processes?.zones ?? []) zones.set({ host, zone }, Number(state === 'running'))
  return registry.metrics()
}
