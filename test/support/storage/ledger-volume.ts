/** A volume for the storage ledger, on nodes that the caller stops. */
import type { Random } from '../../../sim/random.ts'
import { Ledger } from './ledger.ts'
import { LEDGER_GEOMETRY } from './ledger-image.ts'
import { ProcessFleet } from './process-fleet.ts'

export async function startLedgerVolume(random: Random, ...options: Parameters<typeof ProcessFleet.start>) {
  const fleet = await ProcessFleet.start(...options)
  const client = fleet.client()
  return { fleet, client, volume: await client.volumes.create(LEDGER_GEOMETRY), ledger: new Ledger(random.u32()) }
}
