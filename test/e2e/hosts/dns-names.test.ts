// e2e: if-time, alone
/** Hosts that advertise DNS names. Their hosts files stand for DNS. `kubernetes.test.ts` has a real name server. */
import assert from 'node:assert/strict'
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { peerFiles } from '../../../src/host/peers/membership.ts'
import { until } from '../../support/harness/waiting.ts'
import { startLedger } from '../../support/hosts/hosts-ledger.ts'
import { HostsRegion, isComplete, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, logOnFailure } from '../../support/hosts/loaded-hosts.ts'

it('hosts with DNS names follow a new address, and admit no copy', { skip: await hostsProblem() }, async (t) => {
  await using region = await HostsRegion.create(4)
  const [first, second, third, spare] = [region.host(1), region.host(2), region.host(3), region.host(4)]
  logOnFailure(t, region)
  const point = (name: string, ...addresses: string[]): void => {
    for (const { machine } of region.hosts) {
      const others = readFileSync(machine.hostsFile, 'utf8').replaceAll(new RegExp(`^\\S+ ${name}\n`, 'gm'), '')
      writeFileSync(machine.hostsFile, addresses.map((address) => `${address} ${name}\n`).join('') + others)
    }
  }
  await first.up()
  const ledger = await startLedger(first)
  point('one.test', '127.0.1.1')
  await assert.rejects(first.borealis('host', 'invite', '--address', 'one.test'), /does not resolve to an address that/)
  await assert.rejects(first.borealis('host', 'invite', '--address', 'host-1'), /add a domain/)
  point('one.test', first.machine.address)
  const token = await first.borealis('host', 'invite', '--address', 'One.Test.')
  // A region may have both kinds.
  await second.join(token)
  point('three.test', third.machine.address)
  await third.borealis('host', 'join', token, '--address', 'three.test', '--memory-mib', '256')
  await first.statusWhen('the region is complete', isComplete)

  const [original, copy] = [join(third.home.root, 'region/peers'), join(spare.home.root, 'region/peers')]
  cpSync(original, copy, { recursive: true })
  // Otherwise the copy counts as a restored snapshot after two seconds, and is rejected for that.
  const generations = (peers: string): string => peerFiles({ peers }).generations
  rmSync(generations(copy), { force: true })
  symlinkSync(generations(original), generations(copy))
  await assert.rejects(
    spare.up(),
    /whose address three\.test resolves to 10\.66\.0\.3, which is not an address of this host/,
  )
  point('three.test', spare.machine.address)
  await assert.rejects(spare.up(), /host-3 is running at 10\.66\.0\.3, so this home is a copy/)
  const fresh = { ...spare.home.environment, BOREALIS_HOME: join(spare.home.root, 'fresh') }
  const replace = [process.execPath, 'bin/borealis', 'host', 'join', token, '--address', 'three.test', '--replace']
  await assert.rejects(
    spare.machine.run(replace, { env: fresh }),
    /three\.test belongs to host-3, which has just responded/,
  )
  await first.statusWhen('the original still works', isComplete)

  await third.machine.ip('address add 10.66.0.33/16 dev eth0')
  point('three.test', '10.66.0.33')
  await until(
    'the first host follows',
    () => first.home.logs().includes('host-3 has the address 10.66.0.33'),
    SETTLE_MS_MAX,
  )
  await first.statusWhen('the third host is back', isComplete)

  for (const name of ['one.test', 'three.test']) point(name)
  ledger.runOn(third)
  await first.machine.powerOff()
  await ledger.progress(third)
  await ledger.check(second)
})
