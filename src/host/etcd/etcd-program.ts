/** Finds the program `etcd`, or downloads it. No service is installed. */
import { existsSync } from 'node:fs'
import { mkdir, rename } from 'node:fs/promises'
import { delimiter, dirname, isAbsolute, join, resolve } from 'node:path'
import { enginesFolder } from '../../engine/installation/engines-folder.ts'
import { syncFolder, withTemporaryFolder } from '../../engine/installation/installation-folder.ts'
import { runProgram } from '../../engine/process/program.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { ETCD_SOURCES, type EtcdSource, HOST_ETCD, PACKAGED_PROGRAM } from './etcd-sources.ts'
import { CURRENT_MIN, corruptsData, isCurrent, isOutdated, isUsable } from './etcd-versions.ts'

const VERSION_DEADLINE_MS = 60_000

/**
 * The whole environment of etcd: inherited variables could make it use a proxy, or conflict with its options. etcd 3.4 needs the
 * variable on arm64.
 */
export const ETCD_ENVIRONMENT: Readonly<Record<string, string>> =
  process.arch === 'arm64' ? { ETCD_UNSUPPORTED_ARCH: 'arm64' } : {}

export interface EtcdProgram {
  readonly path: string
  readonly version: string
}

/** Returns the command that runs a member in its folder. */
export function etcdCommand({ path }: EtcdProgram, folder: string, args: readonly string[]): [string, ...string[]] {
  const environment = Object.entries(ETCD_ENVIRONMENT).map(([name, value]) => `${name}=${value}`)
  return ['env', '-i', '-C', folder, ...environment, path, ...args]
}

/** Returns why a release is not wanted; undefined if it is. */
export type VersionCheck = (version: string) => string | undefined

/** The place of the program that Borealis has unpacked. @param root the folder of a home */
export const unpackedEtcd = (root: string): string => join(enginesFolder(root), 'etcd', PACKAGED_PROGRAM)

/** @returns undefined unless the file is a release of etcd that Borealis can use, and runs on this host */
async function programAt(path: string): Promise<EtcdProgram | undefined> {
  if (!existsSync(path)) return undefined
  const options = { deadlineMs: VERSION_DEADLINE_MS, environment: ETCD_ENVIRONMENT }
  const { output = '' } = await runProgram(path, ['--version'], options).catch(() => ({ output: undefined }))
  const version = /^etcd Version: (\d+\.\d+\.\d+)/m.exec(output)?.[1]
  return version !== undefined && isUsable(version) ? { path, version } : undefined
}

/** Replaces the unpacked program, also while it runs. It needs only the C library. @throws Error, and has changed nothing then */
export function unpackEtcd(root: string, source: EtcdSource, check: VersionCheck): Promise<EtcdProgram> {
  return withTemporaryFolder(join(enginesFolder(root), 'etcd'), async (temporary) => {
    const found = await programAt(await source.unpack(temporary))
    if (found === undefined) throw new Error('etcd is too old, or does not run on this host')
    const problem = check(found.version)
    if (problem !== undefined) throw new Error(problem)
    const path = unpackedEtcd(root)
    await mkdir(dirname(path), { recursive: true, mode: 0o755 })
    await syncFolder(temporary)
    await rename(found.path, path)
    // A power cut must not bring back a release that can no longer open the member's data.
    await syncFolder(dirname(path))
    return { path, version: found.version }
  })
}

const cannotInstall = (problems: readonly string[]): UserError =>
  new UserError(
    `etcd cannot be installed (${problems.join('; ')}): set BOREALIS_ETCD to the path of etcd ${CURRENT_MIN} or later`,
  )

/** Unpacks a current release from the first source that has one that passes the check. @throws UserError */
export async function downloadEtcd(
  root: string,
  check: VersionCheck = () => undefined,
  sources = ETCD_SOURCES,
): Promise<EtcdProgram> {
  const problems: string[] = []
  const checkAll: VersionCheck = (version) =>
    isCurrent(version) ? check(version) : `etcd ${version} is too ${isOutdated(version) ? 'old' : 'new'}`
  for (const source of sources) {
    if (source.version !== undefined && checkAll(source.version) !== undefined) continue
    try {
      return await unpackEtcd(root, source, checkAll)
    } catch (error) {
      problems.push(`${source.name}: ${messageOf(error)}`)
    }
  }
  throw cannotInstall(problems)
}

export const isEtcdNamed = ({ BOREALIS_ETCD = '' } = process.env): boolean => BOREALIS_ETCD !== ''

/** Takes the first of: `BOREALIS_ETCD`, the program that was unpacked earlier, one on the `PATH`. @throws UserError */
export async function findEtcd(root: string, environment = process.env): Promise<EtcdProgram | undefined> {
  const { BOREALIS_ETCD: named = '', PATH = '' } = environment
  if (named !== '') {
    const program = await programAt(resolve(named))
    if (program !== undefined) return program
    throw new UserError(`${named} cannot be used: set BOREALIS_ETCD to the path of etcd 3.4 or later`)
  }
  const onPath = PATH.split(delimiter).flatMap((each) => (isAbsolute(each) ? [join(each, 'etcd')] : []))
  for (const path of [unpackedEtcd(root), ...onPath]) {
    const program = await programAt(path)
    if (program !== undefined) return program
    // Another program may have another release.
    if (path === unpackedEtcd(root) && existsSync(path))
      throw new UserError(`${path} does not run: replace or delete it`)
  }
  return undefined
}

/** Falls back to the release of the host's distribution if there is no current one. `host list` then warns. @throws UserError */
function downloadAnyEtcd(root: string): Promise<EtcdProgram> {
  const check: VersionCheck = (version) => (corruptsData(version) ? `etcd ${version} can corrupt its data` : undefined)
  return downloadEtcd(root).catch((error: unknown) =>
    unpackEtcd(root, HOST_ETCD, check).catch(() => Promise.reject(error)),
  )
}

/** Returns the program of this host, and installs one only if there is none: a member never changes its release unasked. @throws UserError */
export async function installEtcd(root: string, environment = process.env): Promise<EtcdProgram> {
  return (await findEtcd(root, environment)) ?? downloadAnyEtcd(root)
}

/** Returns the program for a host that has no member yet. An outdated one is replaced if that is possible. @throws UserError */
export async function installCurrentEtcd(root: string, environment = process.env): Promise<EtcdProgram> {
  const found = await findEtcd(root, environment)
  if (found === undefined) return downloadAnyEtcd(root)
  const program =
    isOutdated(found.version) && !isEtcdNamed(environment) ? await downloadEtcd(root).catch(() => found) : found
  if (corruptsData(program.version))
    throw cannotInstall([`${program.path} is ${program.version}, which can corrupt its data`])
  return program
}
