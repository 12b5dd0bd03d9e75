// e2e: always, alone
/** A region grows to three hosts, and loses one under load. The longer tests are in `hosts/`. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'

describe('three hosts', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(3)

  it('grow from a single machine while its writer keeps running', async () => {
    const { run } = await hosts.region.host(1).home.writer()
    const status = await hosts.grow(3)
    assert.deepEqual([writerOf(status).name, writerOf(status).run], ['demo-1', run])
    assert.deepEqual(
      status.machines.map(({ name, zone, manager, storageNodes }) => [name, zone, manager !== null, storageNodes]),
      [
        ['host-1', 'a', true, ['a1', 'a2']],
        ['host-2', 'b', true, ['b3', 'b4']],
        ['host-3', 'c', true, ['c3', 'c4']],
      ],
    )
    await hosts.region.host(3).statusWhen('the reader has moved', ({ instances }) => instances[1]?.machine === 'host-2')
    await hosts.recovers()
  })

  it('continue when the host of the writer and the active manager loses power, and take it back', async () => {
    const [lost, other] = [hosts.region.host(1), hosts.region.host(3)]
    await lost.machine.powerOff()
    await hosts.survives(lost)
    assert.match(await other.borealis('host', 'list'), /host-1 +a +10\.66\.0\.1 +silent/)
    await lost.machine.powerOn()
    await lost.up()
    await hosts.recovers()
    await other.borealis('volume', 'check', 'demo')
  })
})
