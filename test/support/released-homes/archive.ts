/** The archives of released homes in `test/fixtures`: one for each kind and release, named `KIND-RELEASE.tar.zst`. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'

export const FIXTURES = join(import.meta.dirname, '../../fixtures')

export type HomeKind =
  | 'home-and-store'
  | 'dsql'
  | 'multi-master'
  | 'serverless'
  | 'paired-regions'
  | 'three-hosts'
  | 'running-jobs'
  | 'witness'

/** Paths, by the names that their directories have in the archive. */
export type Directories = Readonly<Record<string, string>>

/**
 * Moves most data into layers, so that a home has both those and a hot log, and keeps the archive small. A home must be started
 * with the size of log files that it was written with.
 */
export const SMALL_LOG = ['logFileBytes', 'logRetainBytes', 'logReplayBytes', 'flushBytes'].flatMap((name) => [
  '--set',
  `${name}=${2 << 20}`,
])

/** The arguments of `up` for released homes on a single machine. */
export const SMALL_REGION = ['--no-demo', '--copies', '1', '--memory-mib', '256', ...SMALL_LOG]

/** A window of 1 GiB spans the whole archive, so that all copies of a block are stored once. */
const WINDOW_LOG = 30

export const archiveName = (kind: HomeKind, release: string): string => `${kind}-${release}.tar.zst`

export function releasesOf(kind: HomeKind): string[] {
  const pattern = new RegExp(`^${kind}-(.+)\\.tar\\.zst$`)
  const releases = readdirSync(FIXTURES).flatMap((name) => pattern.exec(name)?.[1] ?? [])
  assert.notEqual(releases.length, 0, `there is no archive of ${kind}`)
  return releases
}

/** Packs stopped homes or backup stores, without engines and logs. */
export function pack(file: string, directories: Directories): void {
  const all = Object.entries(directories).map(([name, path]) => ({ name, parent: dirname(path), own: basename(path) }))
  const options = all.flatMap(({ name, own }) => [
    ...['engines', 'logs', 'instances/*/*'].map((path) => `--exclude=${own}/${path}`),
    `--transform=s,^${own},${name},`,
  ])
  const contents = all.flatMap(({ parent, own }) => ['-C', parent, own])
  const archive = execFileSync('tar', ['-c', '--numeric-owner', '--warning=no-file-ignored', ...options, ...contents], {
    maxBuffer: 1 << WINDOW_LOG,
  })
  const params = {
    [constants.ZSTD_c_compressionLevel]: 12,
    [constants.ZSTD_c_enableLongDistanceMatching]: 1,
    [constants.ZSTD_c_windowLog]: WINDOW_LOG,
  }
  writeFileSync(file, zstdCompressSync(archive, { params }))
}

/** Extracts into directories that exist. */
export function unpack(kind: HomeKind, release: string, directories: Directories): void {
  const params = { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG }
  const input = zstdDecompressSync(readFileSync(join(FIXTURES, archiveName(kind, release))), { params })
  for (const [name, path] of Object.entries(directories))
    execFileSync('tar', ['-x', '--strip-components=1', '-C', path, name], { input })
}
