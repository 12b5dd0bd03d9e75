/** The ledger on the PostgreSQL cluster `demo` of a single host. Its clients connect to the writer's own address. */
import { Ledger, pgSession } from '../../robustness/ledger.ts'
import type { RegionHome } from '../region/region-home.ts'

/** A client that reconnects gives up a writer that hangs. */
const RESPONSE_MS_MAX = 2000

/** Creates the table, but starts no client. */
export async function createLedger(home: RegionHome, { endsAtError = false } = {}): Promise<Ledger> {
  using session = pgSession(await home.connect())
  await session.query(`CREATE TABLE ledger (id int PRIMARY KEY, filling text DEFAULT repeat('x', 100))`)
  const connect = async () => pgSession(await home.connect(), endsAtError ? undefined : RESPONSE_MS_MAX)
  return new Ledger(connect, { endsAtError })
}
