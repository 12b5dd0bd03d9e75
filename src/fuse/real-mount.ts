/** Mounts and unmounts without libfuse: mount(2) with a descriptor of /dev/fuse. */

import { execFile } from 'node:child_process'
import { closeSync, constants, openSync, readFileSync, realpathSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { constants as system } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { CodedError } from '../system/coded-error.ts'
import { cString, errno, errorName, libc, NativeBytes } from '../system/libc.ts'
import { killedWithParent } from '../system/process/parent-death.ts'
import { negotiate, RECEIVE_BYTES } from './init.ts'
import { LINUX_MIN } from './kernel-abi.ts'
import { Request } from './request.ts'

/** Identify mounts of Borealis in /proc/self/mountinfo. */
const MOUNT_SOURCE = 'borealis'
const MOUNT_TYPE = 'fuse.borealis'
const DEVICE = '/dev/fuse'

/** MS_NOSUID | MS_NODEV | MS_NOATIME: a database's volume contains no programs with special rights and no devices. */
const MOUNT_FLAGS = 0x2n | 0x4n | 0x400n
const MNT_FORCE = 1
const MNT_DETACH = 2

/** A mount that does not respond for this long has a server that hangs; without a server it returns an error. */
const PROBE_MS_MAX = 2000
const UNMOUNT_MS_MAX = 10_000

const CONTAINER = 'in a container with --device /dev/fuse --cap-add SYS_ADMIN --security-opt apparmor=unconfined'
const HOW =
  `run as root, ${CONTAINER}, ` +
  'or in namespaces of your own: unshare --user --map-current-user --keep-caps --mount PROGRAM'

export type MountErrorCode =
  /** /dev/fuse does not exist or may not be opened. */
  | 'NoDevice'
  | 'NotPermitted'
  /** A file system of Borealis is mounted there and served. */
  | 'InUse'
  | 'BadPlace'
  /** The kernel's version of the FUSE protocol is not supported. */
  | 'KernelTooOld'
  | 'Failed'

/** The message is one line for users: the cause and what to do. */
export class MountError extends CodedError<MountErrorCode> {
  override readonly name = 'MountError'
}

const codeOf = (error: unknown): string | undefined =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined

/** Opens a descriptor that can be mounted: non-blocking, and not inherited by child processes. */
function openDevice(device = DEVICE): number {
  try {
    return openSync(device, constants.O_RDWR | constants.O_NONBLOCK)
  } catch (error) {
    switch (codeOf(error)) {
      case 'ENOENT':
      case 'ENODEV':
      case 'ENXIO':
        throw new MountError('NoDevice', `${device} does not exist: load the module fuse, or run ${CONTAINER}`, {
          cause: error,
        })
      case 'EACCES':
      case 'EPERM':
        throw new MountError(
          'NoDevice',
          `${device} may not be opened: let users open it (chmod 666 ${device}), run as root, or ${CONTAINER}`,
          { cause: error },
        )
      default:
        throw error
    }
  }
}

/**
 * Mounts the file system that will be served on the descriptor. Returns at once; the kernel's first request is then waiting.
 * The serving process must never block on the path, because it would wait for its own reply: no `...Sync` call, and no `spawn`
 * with its `cwd` there (Node blocks until the child has changed to it; a shell can do that instead).
 */
function mountDevice(fd: number, path: string): void {
  const options = [
    `fd=${fd}`,
    'rootmode=40000',
    `user_id=${process.geteuid?.() ?? 0}`,
    `group_id=${process.getegid?.() ?? 0}`,
    // All users may access the files, and the kernel checks permissions: the engine runs as another user.
    'allow_other',
    'default_permissions',
  ].join(',')
  const result = libc.mount(cString(MOUNT_SOURCE), cString(path), cString(MOUNT_TYPE), MOUNT_FLAGS, cString(options))
  if (result === 0) return
  const why = errno()
  if (why === system.errno.EPERM || why === system.errno.EACCES) {
    throw new MountError('NotPermitted', `mounting on ${path} is not permitted: ${HOW}`)
  }
  if (why === system.errno.ENOENT || why === system.errno.ENOTDIR) {
    throw new MountError('BadPlace', `${path} is not a directory to mount on: ${errorName(why)}`)
  }
  if (why === system.errno.ENODEV)
    throw new MountError('NoDevice', `the kernel does not support FUSE: load the module fuse`)
  throw new MountError('Failed', `mounting on ${path}: ${errorName(why)}`)
}

/**
 * Checks the protocol version in the kernel's first request. Mounting succeeds with any version, but then every access would
 * fail.
 */
function checkProtocol(fd: number): void {
  const received = new NativeBytes(RECEIVE_BYTES)
  const length = libc.read(fd, received.address, BigInt(RECEIVE_BYTES))
  if (length < 0) throw new MountError('Failed', `the kernel sent no request after mounting: ${errorName(errno())}`)
  const request = new Request(received)
  request.receive(length)
  const negotiation = negotiate(request)
  if (negotiation.outcome !== 'too-old') return
  const problem = `this kernel has version ${negotiation.version} of the FUSE protocol`
  throw new MountError('KernelTooOld', `${problem}: Linux ${LINUX_MIN} or newer is needed`)
}

/** Mounts on a directory and unmounts again. @throws MountError if that is not possible, or the kernel is too old */
export function tryMounting(path: string): void {
  const fd = openDevice()
  try {
    mountDevice(fd, path)
    try {
      checkProtocol(fd)
    } finally {
      unmountHere(path)
    }
  } finally {
    closeSync(fd)
  }
}

/** Opens a descriptor and mounts it. Earlier mounts of Borealis at this path that have no server are unmounted first. */
export async function openAndMount(path: string, device?: string): Promise<number> {
  const place = resolveMountPoint(path)
  await removeDeadMounts(place)
  const fd = openDevice(device)
  try {
    mountDevice(fd, place)
    return fd
  } catch (error) {
    closeSync(fd)
    throw error
  }
}

/** Resolves symbolic links, but does not access the mount itself, which may have no server. */
export const resolveMountPoint = (path: string): string => {
  try {
    return join(realpathSync(dirname(path)), basename(path))
  } catch (error) {
    throw new MountError('BadPlace', `${path} is not a directory to mount on`, { cause: error })
  }
}

/** The number of file systems of Borealis that are mounted at this path, on top of each other. */
export function countMounts(path: string): number {
  return readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .filter((line) => {
      const [before = '', after = ''] = line.split(' - ')
      const [type, source] = after.split(' ')
      return type === MOUNT_TYPE && source === MOUNT_SOURCE && unescapePath(before.split(' ')[4] ?? '') === path
    }).length
}

/** mountinfo has spaces and similar characters in octal. */
const unescapePath = (path: string): string =>
  Buffer.from(
    path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8))),
    'latin1',
  ).toString()

/** Unmounts file systems without a server. @throws MountError `InUse` if one is served, or its server hangs */
export async function removeDeadMounts(path: string): Promise<void> {
  for (let mounts = countMounts(path); mounts > 0; mounts--) {
    if (!(await isDead(path)))
      throw new MountError('InUse', `${path} is in use: another server has mounted a file system there`)
    await unmount(path, 'cut')
  }
}

/** Uses statfs, because the kernel may answer stat from its cache. */
async function isDead(path: string): Promise<boolean> {
  const probe = statfs(path).then(
    () => false,
    // ECONNABORTED: the server died during the call.
    (error: unknown) => codeOf(error) === 'ENOTCONN' || codeOf(error) === 'ECONNABORTED',
  )
  return Promise.race([probe, sleep(PROBE_MS_MAX, false)])
}

/**
 * `detach`: open files can be used until they are closed. `cut`: all operations fail with ENOTCONN, whichever process serves
 * them. Only root can cut; for other users the file system is detached.
 */
export type UnmountMode = 'detach' | 'cut'

const run = promisify(execFile)

/**
 * Unmounts the file system at a path.
 *
 * Detaching runs in another process, because the kernel first writes back mapped pages and waits for them: the serving thread
 * would wait for itself. That process is killed with this one, since another server may soon mount at the same path. `umount`
 * of util-linux takes 3 ms, but needs root and is not on all machines; `unmount-main.ts` takes 100 ms.
 */
export async function unmount(path: string, mode: UnmountMode = 'detach'): Promise<void> {
  if (mode === 'cut' && cutHere(path)) return
  const options = { timeout: UNMOUNT_MS_MAX, killSignal: 'SIGKILL' } as const
  try {
    // It must not access the mount, which may have no server, nor search for helpers of this file system type.
    const umount = ['umount', '--no-canonicalize', '--internal-only', '--lazy', path]
    await run(...killedWithParent(umount), options)
  } catch {
    const program = join(import.meta.dirname, 'unmount-main.ts')
    await run(...killedWithParent([process.execPath, program, path]), options)
  }
}

/** Unmounts all file systems of earlier processes at this path, whether they have a server or not. */
export async function clearMounts(path: string): Promise<void> {
  for (let mounts = countMounts(path); mounts > 0; mounts--) await unmount(path, 'cut')
}

const NOT_MOUNTED: readonly number[] = [system.errno.EINVAL, system.errno.ENOENT]

/**
 * Runs in this process, as it cannot block: the kernel first fails all waiting requests with ENOTCONN.
 * @returns false if it is not permitted
 */
const cutHere = (path: string): boolean =>
  libc.umount2(cString(path), MNT_FORCE | MNT_DETACH) === 0 || NOT_MOUNTED.includes(errno())

/** Unmounts in the calling thread. Does nothing if nothing is mounted there. */
export function unmountHere(path: string, mode: UnmountMode = 'detach'): void {
  if (mode === 'cut' && cutHere(path)) return
  if (libc.umount2(cString(path), MNT_DETACH) === 0) return
  const why = errno()
  if (NOT_MOUNTED.includes(why)) return
  throw new MountError(why === system.errno.EPERM ? 'NotPermitted' : 'Failed', `unmounting ${path}: ${errorName(why)}`)
}
