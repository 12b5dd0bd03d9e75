/**
 * The process of an instance's file server. The supervisor (`instance.ts`) starts it, keeps the descriptors, and sends the
 * settings when it has to serve:
 *
 *   node src/instance/server-main.ts --home FOLDER
 *
 * Exit status 75: the next file server can continue. 3: another instance has opened the volume.
 */
import '../system/own-imports.ts'
import { logError } from '../system/log-line.ts'

try {
  // Static imports would take longer (`own-imports.ts`).
  const { ENGINES } = await import('../engine/engines.ts')
  const { KeptServer } = await import('../fuse/kept-server.ts')
  const { FileServer } = await import('./file-server/file-server.ts')
  // Loaded before the process reports that it is ready, because a failover waits for everything after that.
  await Promise.all(ENGINES.map((engine) => engine.files.rules()))
  const kept = KeptServer.fromKeeper()
  if (kept === undefined) throw new Error('only the supervisor of an instance starts this program')
  process.exit(await new FileServer(kept, logError).run())
} catch (error) {
  logError('the file server cannot start', error)
  process.exit(1)
}
