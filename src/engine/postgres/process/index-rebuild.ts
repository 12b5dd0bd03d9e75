/** Rebuilds the indexes of text for new libraries (`sql/collation-versions.ts`) before a writer listens for clients. */
import type { Configuration } from '../parameters/configuration.ts'
import type { PostgresServer } from './postgres-server.ts'

/** Includes the checkpoint after the rebuild. */
const STOP_MS_MAX = 600_000

/**
 * Call this before each start of a writer. The server is stopped afterwards. It can take long, and clients retry a refused
 * connection, but not the error of a closed `pg_hba.conf`.
 */
export async function rebuildIndexes(server: PostgresServer, configuration: Configuration): Promise<void> {
  if (configuration.address === '' || !(await server.hasNewLibraries())) return
  await server.start({ ...configuration, address: '' })
  await server.stop('fast', STOP_MS_MAX)
}
