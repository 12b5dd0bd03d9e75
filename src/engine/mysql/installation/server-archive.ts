/** Unpacks an archive of MySQL's generic binaries for Linux with the host's `tar`, which knows all compressions. */
import { execFile } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { chmod, lstat, mkdir, readdir, readlink, realpath, rename, rm } from 'node:fs/promises'
import { dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { promisify } from 'node:util'
import { EngineError } from '../../interface/engine-error.ts'
import { serverProgramIn } from '../versions/versions.ts'

/** Shorter than the time after which temporary folders count as abandoned. */
const DEADLINE_MS = 15 * 60_000
/** Storage nodes share the disk, and stop the growth of tables below this. */
const FREE_BYTES_MIN = 2 ** 30
const SPACE_CHECK_MS = 100

/** Debug builds, static libraries, tests and manuals: most of a complete archive. */
const UNUSED = [
  'mysqld-debug',
  'lib/plugin/debug',
  '*.a',
  'mysql-test',
  'mysql-test-*',
  'mysql-router-*',
  'include',
  'man',
]

/** The server's archive in a bundle, which also has those of the tests and the router. */
const BUNDLED = /^mysql-\d.*\.tar\.\w+$/

const refuse = (problem: string, cause?: unknown): EngineError => new EngineError('NotInstalled', problem, { cause })

async function extract(archive: string, folder: string, signal: AbortSignal): Promise<void> {
  await mkdir(folder)
  const full = new AbortController()
  const watch = setInterval(() => {
    const { bavail, bsize } = statfsSync(folder)
    if (bavail * bsize < FREE_BYTES_MIN) full.abort()
  }, SPACE_CHECK_MS)
  // tar refuses names with `..`, and writes nothing through links that the archive contains.
  const args = ['--extract', '--force-local', '--no-same-owner', '--no-same-permissions', `--file=${archive}`]
  try {
    await promisify(execFile)('tar', [...args, ...UNUSED.map((pattern) => `--exclude=${pattern}`)], {
      cwd: folder,
      env: { PATH: process.env.PATH, LC_ALL: 'C' },
      timeout: DEADLINE_MS,
      signal: AbortSignal.any([signal, full.signal]),
    })
  } catch (cause) {
    signal.throwIfAborted()
    if (full.signal.aborted) throw refuse('less than 1 GiB of disk space would be left: free some space', cause)
    const { stderr = '', killed, message } = cause as Error & { stderr?: string; killed?: boolean }
    const lines = stderr.split('\n').filter((line) => line.trim() !== '' && !line.includes('Removing leading'))
    const problem = killed ? `it takes more than ${DEADLINE_MS / 60_000} minutes` : (lines[0] ?? message)
    throw refuse(`it cannot be unpacked as a tar archive (${problem.replaceAll(/\p{Cc}/gu, '?')})`, cause)
  } finally {
    clearInterval(watch)
  }
}

const isOutside = (root: string, path: string): boolean => relative(root, path).split('/')[0] === '..'

/** Makes all files readable, and writable only for their owner. @throws EngineError for what does not belong to a server */
async function checkFiles(root: string, path = root): Promise<void> {
  const stats = await lstat(path)
  const name = JSON.stringify(relative(root, path))
  if (stats.isSymbolicLink()) {
    const target = await readlink(path)
    // A link to a file that was left out leads nowhere.
    const reached = await realpath(path).catch(() => resolve(dirname(path), target))
    if (isAbsolute(target) || isOutside(root, reached)) throw refuse(`the link ${name} leads out of the archive`)
    return
  }
  if (!stats.isFile() && !stats.isDirectory()) throw refuse(`${name} in it is neither a file nor a directory`)
  await chmod(path, stats.isDirectory() || (stats.mode & 0o111) !== 0 ? 0o755 : 0o644)
  if (stats.isDirectory()) for (const each of await readdir(path)) await checkFiles(root, join(path, each))
}

/** @returns the folder above that of mysqld: the unpacked one, or the only one in it that has a server */
async function findRoot(unpacked: string): Promise<string> {
  const entries = await readdir(unpacked, { withFileTypes: true })
  const folders = entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(unpacked, name))
  const [root, other] = [unpacked, ...folders].filter((folder) => serverProgramIn(folder) !== undefined)
  if (root === undefined) throw refuse('it has no bin/mysqld: use the download "Linux - Generic" of MySQL Server')
  if (other !== undefined) throw refuse('it has several servers: add one at a time')
  return root
}

/**
 * @param target becomes the folder above that of mysqld. Its parent is a temporary folder without links in its path, to which
 * only this user has access
 * @throws EngineError `NotInstalled`
 */
export async function unpackServer(archive: string, target: string, signal: AbortSignal): Promise<void> {
  const [outer, inner] = [`${target}.outer`, `${target}.inner`]
  await extract(archive, outer, signal)
  const entries = await readdir(outer, { withFileTypes: true })
  const bundled = entries.find((entry) => entry.isFile() && BUNDLED.test(entry.name))
  if (bundled !== undefined) await extract(join(outer, bundled.name), inner, signal)
  await rename(await findRoot(bundled === undefined ? outer : inner), target)
  await checkFiles(target)
  for (const folder of [outer, inner]) await rm(folder, { recursive: true, force: true })
}
