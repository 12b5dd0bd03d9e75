// e2e: if-time, alone
/** A saved URL and the backups, while the writer's host stops, and starts without its variables. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { HostsRegion, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'

it('URLs and backups survive the restart of a host', { skip: await hostsProblem() }, async (t) => {
  const store = mkdtempSync(join(tmpdir(), 'borealis-store-'))
  t.after(() => rmSync(store, { recursive: true }))
  await using region = await HostsRegion.create(3)
  const [first, second] = [region.host(1), region.host(2)]
  for (const { home } of region.hosts) home.environment.BOREALIS_BACKUP_STORE = store
  await first.up('--readers', '1')
  await first.borealis('failure-detection', 'shared')
  const url = await first.borealis('cluster', 'url', 'demo')
  const run = (host: RegionHost, sql: string) =>
    until(sql, () => host.borealis('psql', 'demo', '-d', url, '-c', sql).catch(() => undefined), SETTLE_MS_MAX)
  await region.grow()

  await t.test('the URL of the single host works on the others', () =>
    run(second, 'CREATE TABLE t (id int)').then(() => {}),
  )

  await t.test('down confirms the backup, and the URL follows the writer', async () => {
    const output = await first.borealis('down')
    assert.doesNotMatch(output, /warning/)
    assert.match(output, /^continuous backups are complete up to \d/m)
    await run(second, 'INSERT INTO t VALUES (1)')
  })

  await t.test('the host remembers the store', async () => {
    delete first.home.environment.BOREALIS_BACKUP_STORE
    await first.up()
    await run(first, 'INSERT INTO t VALUES (2)')
    assert.match(await first.borealis('backup', 'check'), /^host-1: ok$/m)
  })
})
