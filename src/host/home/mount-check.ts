/** Checks before anything is started whether and how this user can mount file systems. */
import { mkdtempSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import { checkMountInOwnNamespaces, inOwnNamespaces } from '../../fuse/own-namespaces.ts'
import { MountError, tryMounting } from '../../fuse/real-mount.ts'
import { UserError } from '../../system/user-error.ts'
import type { Home } from './home.ts'

/** Changes the command of a program so that the program can mount file systems. */
export type MountingCommand = (command: readonly [string, ...string[]]) => readonly [string, ...string[]]

const unchanged: MountingCommand = (command) => command

/** @throws UserError that says what to do */
export async function mountingCommand(home: Home): Promise<MountingCommand> {
  const place = mkdtempSync(join(home.region, 'mount-'))
  try {
    tryMounting(place)
    return unchanged
  } catch (error) {
    if (!(error instanceof MountError)) throw error
    // If root starts it, the engine runs as another user, which does not exist in a namespace with a single user.
    if (error.code !== 'NotPermitted' || process.getuid?.() === 0) throw new UserError(error.message, { cause: error })
    const why = await checkMountInOwnNamespaces(place)
    if (why === undefined) return inOwnNamespaces
    throw new UserError(
      `this user cannot mount file systems, not even in its own namespaces (${why}): run as root, ` +
        'in a container with --device /dev/fuse --cap-add SYS_ADMIN --security-opt apparmor=unconfined, or allow user namespaces ' +
        '(sysctl user.max_user_namespaces, kernel.unprivileged_userns_clone, ' +
        'kernel.apparmor_restrict_unprivileged_userns)',
      { cause: error },
    )
  } finally {
    rmdirSync(place)
  }
}
