/**
 * Keeps SQL away from the socket of a server that runs as the same user as its supervisor. Peer authentication cannot tell the two
 * apart, so `dblink` could log in as the superuser. libpq only connects to sockets named `.s.PGSQL.PORT`: the server starts without
 * a user mapping for peer authentication, and gets one after its socket has been renamed.
 */
import { basename, dirname, join } from 'node:path'
import { privateSocketPath } from '../../../ipc/confined-socket.ts'
import { createLink, errorCode, inItsFolder, moveEntry, removeEntry } from '../../../system/files/confined-files.ts'
import { postmasterStatus } from '../files/data-directory.ts'
import { type Configuration, type InstanceFolders, socketFile, writeIdent } from '../parameters/configuration.ts'
import { probePostmaster } from '../sql/session.ts'
import type { Postmaster } from './postmaster.ts'

const PROBE_MS_MAX = 5000

interface Server {
  readonly dataDirectory: string
  readonly folders: InstanceFolders
}

/** Lets the `psql` of a point-in-time query connect, through the instance's directory, which is outside the sandbox. */
async function linkForClient(socket: string): Promise<void> {
  const link = inItsFolder(join(dirname(socket), '..', basename(socket)))
  await removeEntry(link)
  await createLink(privateSocketPath(socket), link)
}

/** Call this repeatedly while the server starts. @returns whether the socket is private, and the supervisor can log in */
export async function makeSocketPrivate(
  { dataDirectory, folders }: Server,
  postmaster: Postmaster,
  configuration: Configuration,
): Promise<boolean> {
  const status = (): Promise<string | undefined> => postmasterStatus(dataDirectory, postmaster.pid)
  // The postmaster writes its first status when it no longer needs the socket's name.
  if (!(await status())) return false
  const socket = socketFile(folders, configuration.port)
  await moveEntry(inItsFolder(socket), inItsFolder(privateSocketPath(socket))).catch((error: unknown) => {
    if (errorCode(error) !== 'ENOENT') throw error
  })
  if ((await status()) !== 'starting') {
    // Sessions may have connected already. Connections are accepted in order, and keep the mapping of that moment.
    const probe = probePostmaster({ folder: folders.run, port: configuration.port }, PROBE_MS_MAX)
    if (
      !(await probe.then(
        () => true,
        () => false,
      ))
    )
      return false
  }
  if (configuration.localUser !== undefined) await linkForClient(socket)
  await writeIdent(configuration, folders, undefined)
  // The postmaster handles the signal before it accepts the next connection.
  postmaster.signal('SIGHUP')
  return true
}
