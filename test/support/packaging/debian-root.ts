/** Minimal Debian systems for the tests of packaging. */
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const SUITE = 'bookworm'

/** @returns the output */
export const run = (command: readonly string[], env = process.env): string =>
  execFileSync(command[0] ?? '', command.slice(1), {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    maxBuffer: 1 << 26,
  }).trim()

/** @returns why a test cannot run; false if it can */
export function missingProgram(...programs: readonly string[]): string | false {
  const missing = programs.find((program) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0)
  return missing !== undefined && `${missing} is not installed`
}

/** @param base the result of an earlier `debootstrap --variant=minbase`, to copy */
export function createDebianRoot(root: string, base?: string): void {
  // What debootstrap mounts disappears with its namespace.
  if (base === undefined) run(['unshare', '--mount', 'debootstrap', '--variant=minbase', SUITE, root])
  else run(['cp', '--archive', base, root])
  // It reaches the registries as this machine does.
  cpSync('/etc/resolv.conf', join(root, 'etc/resolv.conf'), { dereference: true })
  const dates = run(['apt-config', 'dump', 'Acquire::Check-Valid-Until', 'Acquire::Check-Date'])
  writeFileSync(join(root, 'etc/apt/apt.conf.d/99dates'), `${dates}\n`)
  const certificates = process.env.NODE_EXTRA_CA_CERTS
  if (certificates !== undefined) cpSync(certificates, join(root, EXTRA_CERTIFICATES), { dereference: true })
}

/** The certificates that this machine's Node accepts in addition to its own, in a root from {@link createDebianRoot}. */
export const EXTRA_CERTIFICATES = '/etc/extra-certificates.crt'
