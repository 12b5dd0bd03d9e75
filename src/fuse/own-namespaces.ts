/**
 * Lets an ordinary user mount file systems, in a user and a mount namespace of its own. The user keeps its id there, because
 * database servers refuse to run as root. Only processes in the namespaces see the mount, and it is removed with the last one.
 */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** The command that runs a program in new namespaces, in the same process. */
export const inOwnNamespaces = (command: readonly string[]): [string, ...string[]] => [
  'unshare',
  '--user',
  '--map-current-user',
  '--keep-caps',
  '--mount',
  '--',
  ...command,
]

const CHECK_MS_MAX = 20_000

/** Whether this user can create the namespaces, whatever may be mounted in them. */
export function canCreateOwnNamespaces(): Promise<boolean> {
  const [unshare, ...args] = inOwnNamespaces(['true'])
  return new Promise((resolve) =>
    execFile(unshare, args, { timeout: CHECK_MS_MAX }, (error) => resolve(error === null)),
  )
}

/** @returns undefined if a file system can be mounted on the directory from new namespaces, else the reason */
export async function checkMountInOwnNamespaces(place: string): Promise<string | undefined> {
  const check = join(import.meta.dirname, 'mount-check-main.ts')
  const [unshare, ...args] = inOwnNamespaces([process.execPath, check, place])
  try {
    await promisify(execFile)(unshare, args, { timeout: CHECK_MS_MAX, killSignal: 'SIGKILL' })
    return undefined
  } catch (error) {
    if (!(error instanceof Error)) throw error
    if ('code' in error && error.code === 'ENOENT') return 'the program unshare of util-linux is missing'
    const output = 'stderr' in error && typeof error.stderr === 'string' ? error.stderr.trim() : ''
    return output.split('\n').at(-1) || error.message
  }
}
