/** The gauge of `/metrics` for the region's records in the backup store. */
import { Gauge, Registry } from 'prom-client'

/** @param ageMs undefined: the region has no backup store, and no such gauge */
export async function formatRecordsMetrics(ageMs: number | undefined): Promise<string> {
  if (ageMs === undefined) return ''
  const registry = new Registry()
  new Gauge({
    name: 'borealis_backup_records_age_seconds',
    help: 'Time since the backup store last had the current records and a heartbeat of the region.',
    registers: [registry],
  }).set(Math.round(ageMs) / 1000)
  return `\n${await registry.metrics()}`
}
