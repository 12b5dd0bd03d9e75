// e2e: release, alone
/**
 * Builds the Debian package, and runs it under real systemd in a minimal Debian: in `systemd-nspawn`, and in an emulated machine,
 * which has cgroup v2 whatever this one has.
 *
 *   node_modules/.bin/node test/e2e/package/debian-package.test.ts [--package FILE] [--base FOLDER] [--keep FOLDER]
 *
 * The options skip `npm run deb` and `debootstrap`, and keep the system for `--test-name-pattern`.
 * Needs root, Debian's debootstrap, systemd-container and qemu-system-x86, and the
 * registries of Debian and npm.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import { createDebianRoot, EXTRA_CERTIFICATES, missingProgram, run } from '../../support/packaging/debian-root.ts'

const ROOT = join(import.meta.dirname, '../../..')
const BOOT_MS_MAX = 900_000

const { values } = parseArgs({
  options: { package: { type: 'string' }, base: { type: 'string' }, keep: { type: 'string' } },
})

/** A unit that runs steps of the script after the next boot, and then powers off. */
const stepsUnit = (steps: string): string => `[Unit]
SuccessAction=poweroff
FailureAction=poweroff
[Service]
Type=oneshot
ExecStart=/steps.sh ${steps}
StandardOutput=journal+console
`

function nspawn(root: string, ...rest: readonly string[]): readonly string[] {
  const withoutSystemd = existsSync('/run/systemd/system') ? [] : ['--register=no', '--keep-unit']
  return ['systemd-nspawn', '--quiet', '--directory', root, '--bind=/dev/fuse', ...withoutSystemd, ...rest]
}

function prepare(root: string, file: string): void {
  createDebianRoot(root, values.base)
  cpSync(file, join(root, 'borealis.deb'))
  const packages = 'systemd systemd-sysv procps tiny-initramfs linux-image-cloud-amd64'
  const script = `apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install --yes --no-install-recommends ${packages}`
  run(nspawn(root, '--pipe', 'sh', '-c', script))
  const units = join(root, 'etc/systemd/system')
  symlinkSync('../steps.service', join(units, 'multi-user.target.wants/steps.service'))
  // A login prompt would take the console.
  for (const name of ['console-getty', 'serial-getty@ttyS0']) symlinkSync('/dev/null', join(units, `${name}.service`))
  if (existsSync(join(root, EXTRA_CERTIFICATES)))
    writeFileSync(
      join(root, 'etc/systemd/system.conf'),
      `[Manager]\nDefaultEnvironment=NODE_EXTRA_CA_CERTS=${EXTRA_CERTIFICATES}\n`,
    )
}

function emulatedMachine(root: string, disk: string): readonly string[] {
  run(['mkfs.ext4', '-q', '-F', '-d', root, disk, '30G'])
  return [
    ...['qemu-system-x86_64', '-nodefaults', '-no-reboot', '-display', 'none', '-serial', 'stdio'],
    ...['-accel', 'tcg,thread=multi', '-cpu', 'Westmere', '-smp', '2', '-m', '3000', '-kernel', join(root, 'vmlinuz')],
    // The kernel has NVMe and ext4 built in, so it needs no initrd.
    ...['-drive', `file=${disk},if=none,id=disk,format=raw`, '-device', 'nvme,serial=1,drive=disk'],
    ...[
      '-append',
      'root=/dev/nvme0n1 rw console=ttyS0 quiet panic=-1 mitigations=off systemd.mask=systemd-udev-trigger.service',
    ],
  ]
}

/** @param machine makes the command that boots the system */
function boot(root: string, steps: string, machine: () => readonly string[]): void {
  cpSync(join(import.meta.dirname, 'debian-package.sh'), join(root, 'steps.sh'))
  writeFileSync(join(root, 'etc/systemd/system/steps.service'), stepsUnit(steps))
  const [program = '', ...args] = machine()
  const { stdout, stderr } = spawnSync(program, args, { encoding: 'utf8', timeout: BOOT_MS_MAX })
  assert(/result: 0\b/.test(stdout), stdout + stderr)
}

describe('the Debian package', { skip: missingProgram('debootstrap', 'systemd-nspawn') }, () => {
  let folder: string
  let root: string
  const container = () => nspawn(root, '--boot', '--console=read-only')

  before(() => {
    folder = values.keep ?? mkdtempSync(join(tmpdir(), 'borealis-debian-'))
    root = join(folder, 'root')
    if (!existsSync(root))
      prepare(root, values.package ?? run([process.execPath, join(ROOT, 'scripts/debian-package.ts'), folder]))
  })
  after(() => {
    if (values.keep === undefined) rmSync(folder, { recursive: true, force: true })
  })

  it('is installed, and keeps its data through a crash and an upgrade', () =>
    boot(root, 'installs starts stays_in_its_unit survives_a_crash upgrades stops', container))

  it('limits engines in the cgroup of its unit', { skip: missingProgram('qemu-system-x86_64') }, () =>
    boot(root, 'ledger stays_in_its_unit limits_engines survives_a_crash limits_engines stops', () =>
      emulatedMachine(root, join(folder, 'disk')),
    ),
  )

  it('starts at boot, and leaves only its home after a purge', () => boot(root, 'ledger is_purged', container))
})
