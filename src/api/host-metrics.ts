/** The gauges of `/metrics` for a region with several hosts. */
import { Gauge, Registry } from 'prom-client'

export interface HostFigures {
  /** `certificateDays` is null when the host does not answer. */
  readonly hosts: readonly {
    readonly name: string
    readonly isSilent: boolean
    readonly certificateDays: number | null
  }[]
  readonly etcdVoters: number
  readonly etcdBytes: number
  /** undefined if no member tells it. */
  readonly etcdQuotaBytes: number | undefined
  readonly isLossCritical: boolean
}

export function formatHostMetrics({
  hosts,
  etcdVoters,
  etcdBytes,
  etcdQuotaBytes,
  isLossCritical,
}: HostFigures): Promise<string> {
  const registry = new Registry()
  const gauge = (name: string, help: string, labelNames: string[] = []) =>
    new Gauge({ name, help, labelNames, registers: [registry] })
  const silent = gauge('borealis_host_silent', '1 while the agent of a host does not respond.', ['host'])
  const days = gauge('borealis_host_certificate_days', 'Days until the certificate of a host expires.', ['host'])
  for (const { name: host, isSilent, certificateDays } of hosts) {
    silent.set({ host }, Number(isSilent))
    if (certificateDays !== null) days.set({ host }, certificateDays)
  }
  gauge('borealis_host_loss_stops_writes', '1 while the loss of one host could stop writes.').set(+isLossCritical)
  gauge('borealis_etcd_voters', 'Voting members of etcd that respond and have a leader.').set(etcdVoters)
  gauge('borealis_etcd_bytes', 'The size of the largest database of a member of etcd.').set(etcdBytes)
  if (etcdQuotaBytes !== undefined)
    gauge('borealis_etcd_quota_bytes', 'The size of a database at which etcd rejects writes.').set(etcdQuotaBytes)
  return registry.metrics()
}
