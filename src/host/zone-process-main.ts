/**
 * The program of a zone in a region: its storage nodes, and a server for the registry. The nodes have a thread of their own,
 * so the event loop of this process is free to serve; and unlike the region, zones run as long as instances do.
 *
 *   node src/host/zone-process-main.ts REGISTRY SOCKET OPTIONS...
 *
 * REGISTRY is the registry's SQLite file, and OPTIONS are those of `storage/zone/zone-main.ts`.
 */
import '../system/own-imports.ts'
import { logWithTime } from '../system/log-line.ts'
import { messageOf } from '../system/user-error.ts'
import { type RegistryServer, serveRegistry } from '../volume/registry/real-registry-server.ts'

const [registry = '', socket = ''] = process.argv.splice(2, 2)

/**
 * The delay until the registry is opened, as a region that starts is busy enough. A request that comes earlier does not wait
 * for this.
 */
const OPEN_AFTER_MS = 2000

let server: RegistryServer | undefined
try {
  server = await serveRegistry(socket, async () => {
    const { RegistryFile } = await import('../volume/registry/real-registry-file.ts')
    return RegistryFile.open(registry)
  })
  setTimeout(() => void server?.open(), OPEN_AFTER_MS).unref()
} catch (error) {
  // The other zones serve it, too.
  logWithTime(`the registry is not served: ${messageOf(error)}`)
}
// Runs the nodes until they stop.
await import('../storage/zone/zone-main.ts')
await server?.close()
