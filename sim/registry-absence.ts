/** An absence of the registry that is longer than the leases of views. A collection follows it at once. No view may end. */
import { volumeName } from '../src/protocol/lsn.ts'
import { VIEW_LEASE_MS } from '../src/volume/records/volume-retention.ts'
import { calm } from './network.ts'
import { Violation } from './oracle.ts'
import { CALM_REGISTRY } from './sim-registry.ts'
import type { Simulation } from './simulation.ts'

const ABSENT_US = (VIEW_LEASE_MS + 2000) * 1000
/** Enough for operations to end, and for every view to try a renewal. */
const SETTLE_US = 2_000_000

export async function outlastRegistry(simulation: Simulation): Promise<void> {
  const { workload, store, watch } = simulation
  const pass = (us: number): Promise<boolean> => simulation.runUntil(() => false, us)
  simulation.faults.stop()
  simulation.network.options = calm(simulation.swarm.network)
  simulation.registryOptions = CALM_REGISTRY
  await pass(SETTLE_US)
  const readers = workload.readers.filter(({ isOpen, volume }) => isOpen && watch.records.get(volume)?.stage === 'live')
  if (readers.length === 0) return
  store.state = 'unavailable'
  // The regular gossip of a hundred segments would reach the limit of events in one wait.
  for (let passedUs = 0; passedUs < ABSENT_US; passedUs += SETTLE_US) await pass(SETTLE_US)
  store.state = 'available'
  const admin = workload.adminClient
  for (const { volume } of readers) {
    const { acknowledged } = simulation.oracle.volume(volume)
    simulation.perform(admin, `collect of ${volumeName(volume)}`, async () => {
      await admin.volumes.collect(volume, acknowledged)
    })
  }
  await pass(SETTLE_US)
  for (const reader of readers) {
    if (watch.records.get(reader.volume)?.stage !== 'live') continue
    if (!reader.isOpen) throw new Violation('views outlast the registry', reader.client.name)
    simulation.perform(reader.client, 'reading after an absence', () => reader.read())
    simulation.count('view outlasted the registry')
  }
}
