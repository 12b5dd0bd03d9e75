/** The gauge of `/metrics` for maintenance mode. */
import { Gauge, Registry } from 'prom-client'

export interface MaintenanceFigures {
  readonly hosts: readonly string[]
  /** The hosts in maintenance mode; null stands for the region. */
  readonly active: readonly (string | null)[]
}

export function formatMaintenanceMetrics({ hosts, active }: MaintenanceFigures): Promise<string> {
  const registry = new Registry()
  const gauge = new Gauge({
    name: 'borealis_maintenance_active',
    help: '1 while maintenance mode is on for a host, or for the region (an empty host).',
    labelNames: ['host'],
    registers: [registry],
  })
  for (const host of [null, ...hosts]) gauge.set({ host: host ?? '' }, Number(active.includes(host)))
  return registry.metrics()
}
