// e2e: release, alone
/** The home of 0.2.0 (`test/support/released-homes`) grows to three hosts, and survives the loss of the machine that it was on. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { startLedger } from '../../support/hosts/hosts-ledger.ts'
import { HostsRegion, isComplete } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, logOnFailure } from '../../support/hosts/loaded-hosts.ts'
import { SMALL_LOG, unpack } from '../../support/released-homes/archive.ts'

const skip = (await hostsProblem()) || ((await mysqlProblem()) ?? false)

it('a released home with one copy, both engines and no readers grows to three hosts', { skip }, async (t) => {
  using store = mkdtempDisposableSync(join(tmpdir(), 'borealis-released-'))
  await using region = await HostsRegion.create(3)
  const [first, second, third] = [region.host(1), region.host(2), region.host(3)]
  unpack('home-and-store', '0.2.0', { borealis: first.home.root, backups: store.path })
  for (const { home } of region.hosts) home.environment.BOREALIS_BACKUP_STORE = store.path
  await first.up('--no-demo', ...SMALL_LOG)
  const ledgers = [await startLedger(first, 'shop'), await startLedger(first, 'my')]
  logOnFailure(t, region)
  const token = await first.borealis('host', 'invite', '--address', first.machine.address)
  assert.match(await second.join(token), /keeps one copy/)
  await third.join(token)
  await third.up('--copies', '6')
  await first.statusWhen('the region is complete', isComplete)
  for (const ledger of ledgers) ledger.runOn(third)

  await first.machine.powerOff()
  await third.statusWhen('the writers are elsewhere', ({ instances }) =>
    instances.every(({ machine, state }) => machine !== 'host-1' && state === 'available'),
  )
  for (const ledger of ledgers) await ledger.progress(third).then(() => ledger.check(second))
  assert.equal(await second.borealis('psql', 'shop', '-Atc', 'SELECT count(*) FROM ledger'), '1001')
  assert.equal(await second.borealis('mysql', 'my', '-Ne', 'CALL d.total()'), '6')
  await second.borealis('snapshot', 'check', 'shop-1st')
})
