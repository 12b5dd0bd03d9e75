/**
 * Creates the mount namespace of a sandbox, for `nsenter --mount`. Mount namespaces belong to threads: the main thread enters a
 * new one, builds it and returns, all without yielding to the event loop. A helper process in Node would delay each failover.
 */
import {
  closeSync,
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { descriptorPath, O_PATH } from '../files/confined-files.ts'
import { mountPoints } from '../files/mount-table.ts'
import { cString, errno, errorName, libc, libcFailure, NativeBytes } from '../libc.ts'
import { isWithin, type LayoutStep, planLayout, resolveLinks, type Sandbox } from './sandbox-layout.ts'

const CLONE_FS = 0x200
const CLONE_NEWNS = 0x20000
const MS_RDONLY = 0x1n
const MS_NOSUID_NODEV = 0x2n | 0x4n
const MS_REMOUNT = 0x20n
const MS_BIND = 0x1000n
const MS_MOVE = 0x2000n
const MS_REC = 0x4000n
const MS_PRIVATE = 0x40000n
const MNT_DETACH = 2
const SYS_MOUNT_SETATTR = 442n
const AT_RECURSIVE = 0x8000n
const MOUNT_ATTR_RDONLY = 1n
const MOUNT_ATTR_BYTES = 32

/** The mount point of the new root while it is built. Every host has it; paths below it are opened before. */
const STAGING = '/dev'
const OWN_NAMESPACE = '/proc/self/ns/mnt'

function check(call: string, result: number): void {
  if (result !== 0) throw libcFailure(call)
}

const mount = (source: string, target: string, type: string, flags: bigint, options = ''): number =>
  libc.mount(cString(source), cString(target), cString(type), flags, cString(options))

function mountTmpfs(path: string, mode: string): void {
  mkdirSync(path, { recursive: true })
  check(`mounting a tmpfs on ${path}`, mount('tmpfs', path, 'tmpfs', MS_NOSUID_NODEV, `mode=${mode}`))
}

/** Does nothing before Linux 5.12, which lacks mount_setattr(2). */
function makeReadOnly(path: string): void {
  const attributes = new NativeBytes(MOUNT_ATTR_BYTES + Buffer.byteLength(path) + 1)
  attributes.view.setBigUint64(0, MOUNT_ATTR_RDONLY, true)
  attributes.bytes.set(Buffer.from(path), MOUNT_ATTR_BYTES)
  const size = BigInt(MOUNT_ATTR_BYTES)
  const result = libc.syscall(SYS_MOUNT_SETATTR, 0n, attributes.address + size, AT_RECURSIVE, attributes.address, size)
  // Older seccomp profiles of containers return EPERM for system calls that they do not know.
  if (result !== 0 && !['ENOSYS', 'EPERM'].includes(errorName(errno()))) throw libcFailure(`mount_setattr of ${path}`)
}

/** Detaches copies of mounts, which would keep their file systems alive. A user namespace cannot detach inherited ones. */
function detachBelow(directory: string): void {
  for (const point of mountPoints(readFileSync('/proc/self/mountinfo', 'utf8')))
    if (point !== directory && isWithin(point, directory)) libc.umount2(cString(point), MNT_DETACH)
}

function bind(source: number, path: string, isDirectory: boolean): void {
  mkdirSync(isDirectory ? path : dirname(path), { recursive: true })
  if (!isDirectory) writeFileSync(path, '')
  check(`binding ${path}`, mount(descriptorPath(source), path, '', MS_BIND | MS_REC))
}

interface Source {
  readonly fd: number
  readonly isDirectory: boolean
}

/** Opens a path without a request to its file system, which `fstat` would send. */
function openSource(path: string): Source {
  try {
    return { fd: openSync(path, O_PATH | constants.O_NOFOLLOW | constants.O_DIRECTORY), isDirectory: true }
  } catch {
    return { fd: openSync(path, O_PATH | constants.O_NOFOLLOW), isDirectory: false }
  }
}

function apply(step: LayoutStep, source: Source | undefined): void {
  const path = join(STAGING, step.path)
  if (source !== undefined) bind(source.fd, path, source.isDirectory)
  if (step.is === 'readOnly') makeReadOnly(path)
  else if (step.is === 'temporary') mountTmpfs(path, '1777')
  else if (step.is === 'hidden') {
    detachBelow(path)
    mountTmpfs(path, '755')
  } else if (step.is === 'link') {
    mkdirSync(dirname(path), { recursive: true })
    symlinkSync(step.target, path)
  }
}

function replaceFile(path: string, content: string): void {
  const file = join(STAGING, 'content')
  writeFileSync(file, content)
  check(`replacing ${path}`, mount(file, join(STAGING, path), '', MS_BIND))
  unlinkSync(file)
}

function switchRoot({ hidden }: Sandbox): void {
  check('making the root read-only', mount('', STAGING, '', MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID_NODEV))
  check('chdir', libc.chdir(cString(STAGING)))
  const here = cString('.')
  if (libc.pivot_root(here, here) === 0) check('detaching the old root', libc.umount2(here, MNT_DETACH))
  else {
    // Docker's seccomp profile forbids pivot_root(2), and an initramfs cannot be pivoted. The new root then covers the old one.
    for (const directory of hidden) detachBelow(resolveLinks(directory) ?? directory)
    check('moving the root', mount('.', '/', '', MS_MOVE))
  }
}

function build(sandbox: Sandbox): void {
  const steps = planLayout(sandbox)
  const sources = new Map<LayoutStep, Source>()
  const umask = process.umask(0o022)
  try {
    for (const step of steps)
      if (step.is === 'readOnly' || step.is === 'writable') sources.set(step, openSource(step.path))
    mountTmpfs(STAGING, '755')
    for (const step of steps) apply(step, sources.get(step))
    for (const [path, content] of Object.entries(sandbox.files)) replaceFile(path, content)
    switchRoot(sandbox)
  } finally {
    process.umask(umask)
    for (const { fd } of sources.values()) closeSync(fd)
  }
}

/** The namespace, root and working directory of the main thread. Disposing returns there. */
class Origin implements Disposable {
  readonly #namespace = openSync(OWN_NAMESPACE, 'r')
  readonly #root = openSync('/', O_PATH)
  readonly #directory = openSync('/proc/self/cwd', O_PATH)
  #hasLeft = false

  /** Enters a private copy of the namespace. @returns false if that, or the way back, is not permitted */
  leave(): boolean {
    // Threads share their root and working directory, which setns(2) refuses to change.
    if (libc.unshare(CLONE_FS) !== 0 || libc.setns(this.#namespace, CLONE_NEWNS) !== 0) return false
    this.#hasLeft = true
    const [ours, outermost] = [fstatSync(this.#root), statSync('/')]
    const isInChroot = ours.dev !== outermost.dev || ours.ino !== outermost.ino
    return !isInChroot && libc.unshare(CLONE_NEWNS) === 0 && mount('', '/', '', MS_REC | MS_PRIVATE) === 0
  }

  [Symbol.dispose](): void {
    if (this.#hasLeft) {
      const failed = libc.setns(this.#namespace, CLONE_NEWNS) || libc.fchdir(this.#root) || libc.chroot(cString('.'))
      if (failed) {
        process.stderr.write(`cannot return to the mount namespace of this process: ${errorName(errno())}\n`)
        process.exit(1)
      }
      // It fails if the user may not enter the directory, which then was of no use before either.
      libc.fchdir(this.#directory)
    }
    for (const fd of [this.#namespace, this.#root, this.#directory]) closeSync(fd)
  }
}

/**
 * Call this on the main thread.
 * @returns a descriptor of the namespace, which the caller closes; undefined if this process may not create mount namespaces
 * @throws SystemError, or an error of `node:fs`
 */
export function createMountNamespace(sandbox: Sandbox): number | undefined {
  using origin = new Origin()
  if (!origin.leave()) return undefined
  const namespace = openSync(OWN_NAMESPACE, 'r')
  try {
    build(sandbox)
    return namespace
  } catch (error) {
    closeSync(namespace)
    throw error
  }
}
