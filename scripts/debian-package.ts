/**
 * `npm run deb [-- DIRECTORY [TARBALL]]` builds a Debian package for this machine's architecture, and prints its path.
 * TARBALL is this checkout's npm tarball, if it has been packed already.
 */
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'

const ROOT = join(import.meta.dirname, '..')

/** The source in the checkout, the place in the package, and the mode. */
const FILES: readonly (readonly [string, string, number])[] = [
  ['deploy/borealis.service', 'lib/systemd/system/borealis.service', 0o644],
  // It can hold credentials.
  ['deploy/debian/default', 'etc/default/borealis', 0o600],
  ['deploy/debian/launcher.mjs', 'opt/borealis/bin/launcher.mjs', 0o755],
  ['deploy/debian/conffiles', 'DEBIAN/conffiles', 0o644],
  ['deploy/debian/prerm', 'DEBIAN/prerm', 0o755],
  ['deploy/debian/postinst', 'DEBIAN/postinst', 0o755],
  ['deploy/debian/postrm', 'DEBIAN/postrm', 0o755],
  ['LICENSE', 'usr/share/doc/borealis/copyright', 0o644],
]

/** The link, and its target. */
const LINKS: readonly (readonly [string, string])[] = [
  ['opt/borealis/bin/node', `../lib/node_modules/borealis/node_modules/node-linux-${process.arch}/bin/node`],
  ['opt/borealis/bin/borealis', 'launcher.mjs'],
  ['usr/bin/borealis', '/opt/borealis/bin/borealis'],
]

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: ROOT, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }).trim()

const [directory = '.', tarball] = process.argv.slice(2)
const callerDirectory = process.env.INIT_CWD ?? '.'

process.umask(0o022)
using work = mkdtempDisposableSync(join(tmpdir(), 'borealis-deb-'))
const tree = join(work.path, 'tree')

/** Returns the path of a new file in the package. */
function place(name: string): string {
  const path = join(tree, name)
  mkdirSync(dirname(path), { recursive: true })
  rmSync(path, { force: true })
  return path
}

const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string }
const architecture = run('dpkg', '--print-architecture')
if (tarball === undefined) run('npm', 'pack', '--silent', '--ignore-scripts=false', '--pack-destination', work.path)
const packed = resolve(callerDirectory, tarball ?? join(work.path, `borealis-${version}.tgz`))
// The tarball has no lockfile, so `npm install` could choose other indirect dependencies than the tested ones.
const lockfile = place('opt/borealis/lib/node_modules/borealis/package-lock.json')
const installed = dirname(lockfile)
copyFileSync(join(ROOT, 'package-lock.json'), lockfile)
// npm gives all files one fixed date, but an upgrade recognises changed extensions by their dates.
run('tar', '--extract', '--touch', '--strip-components=1', '--file', packed, '--directory', installed)
run('npm', 'ci', '--prefix', installed, '--omit=dev', '--include=optional', '--ignore-scripts', '--no-audit')

for (const [source, name, mode] of FILES) {
  const path = place(name)
  copyFileSync(join(ROOT, source), path)
  chmodSync(path, mode)
}
for (const [name, target] of LINKS) symlinkSync(target, place(name))

// npm ignores failed downloads of optional packages, which contain Node and the native CRC code.
const node = join(tree, 'opt/borealis/bin/node')
if (!existsSync(node)) throw new Error(`npm could not install node-linux-${process.arch}`)
run(node, join(installed, 'node_modules/@node-rs/crc32'))

const fields: Record<string, string | number> = {
  // In Debian, a tilde sorts before the release.
  version: version.replace('-', '~'),
  architecture,
  kibibytes: Number.parseInt(run('du', '--summarize', '--block-size=1K', tree), 10),
}
const control = readFileSync(join(ROOT, 'deploy/debian/control'), 'utf8')
writeFileSync(
  place('DEBIAN/control'),
  control.replace(/\{(\w+)\}/g, (_, name: string) => `${fields[name]}`),
)

const output = resolve(callerDirectory, directory, `borealis_${fields.version}_${architecture}.deb`)
run('dpkg-deb', '--root-owner-group', '-Zgzip', '--build', tree, output)
console.log(output)
