/** Builds the files that a release publishes: the npm tarball, the Debian package, and their checksums. */
import { hash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UserError } from '../../src/system/user-error.ts'
import { checkWithTool } from '../checks/program.ts'

export const DEBIAN_BUILDER = 'scripts/debian-package.ts'
/** Only for a download that hangs: a build takes minutes. */
const LIMIT_MS = 3_600_000

async function build(what: string, command: readonly string[]): Promise<void> {
  const { failed } = await checkWithTool(command, LIMIT_MS)
  if (failed > 0) throw new UserError(`${what} could not be built`)
}

/** Returns a line for each file, in the format of `sha256sum`. */
const checksumsOf = (directory: string): string =>
  readdirSync(directory)
    .sort()
    .map((name) => `${hash('sha256', readFileSync(join(directory, name)))}  ${name}\n`)
    .join('')

/** Replaces `release/VERSION`. The directory exists only once it is complete. @param version the one in `package.json` */
export async function buildPackages(root: string, version: string): Promise<void> {
  const directory = join(root, 'release', version)
  const partial = `${directory}.tmp`
  for (const each of [directory, partial]) rmSync(each, { recursive: true, force: true })
  mkdirSync(partial, { recursive: true })
  try {
    // A script compiles the source, whatever the user has configured.
    const options = ['--ignore-scripts=false', '--loglevel=error', '--pack-destination', partial]
    await build('the npm tarball', ['npm', 'pack', root, ...options])
    const tarball = join(partial, `borealis-${version}.tgz`)
    await build('the Debian package', [process.execPath, join(root, DEBIAN_BUILDER), partial, tarball])
    writeFileSync(join(partial, 'SHA256SUMS'), checksumsOf(partial))
    renameSync(partial, directory)
  } finally {
    rmSync(partial, { recursive: true, force: true })
  }
}
