// e2e: release, alone
/** Maintenance mode and placement. The fourth host could rebuild the storage copies of any other. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { pause } from '../../support/harness/waiting.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'
import { apiOf, eventually } from '../../support/hosts/outside-machine.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'

/** Longer than the 60 s after which readers move and copies are rebuilt. */
const OUTAGE_MS = 70_000

const layoutOf = ({ instances, storageNodes, machines }: RegionStatus) => ({
  instances: instances.map(({ name, role, machine }) => `${name} ${role} ${machine}`),
  nodes: storageNodes.map(({ id, machine }) => `${id} ${machine}`).sort(),
  managers: machines.flatMap(({ name, manager }) => (manager === null ? [] : name)),
})

async function gaugesOn({ machine }: RegionHost): Promise<string[]> {
  const response = await fetch(`http://127.0.0.1:${await machine.forward('127.0.0.1', 8200)}/metrics`)
  return (await response.text()).match(/^borealis_maintenance_active.* 1$/gm) ?? []
}

async function eventsOn(host: RegionHost): Promise<string> {
  const rds = new RDS(await apiOf(host))
  const { Events = [] } = await rds.describeEvents({ EventCategories: ['maintenance'] }).finally(() => rds.destroy())
  return Events.map(({ Message }) => Message).join('\n')
}

describe('a region with four hosts', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(4)
  const third = () => hosts.region.host(3)
  const borealis = (...args: string[]) => third().borealis(...args)
  const status = () => third().statusWhen('it responds', () => true)

  it('keeps everything in place while a host in maintenance mode is cut off, and fences its writer', async () => {
    await hosts.grow(4)
    await third().statusWhen('the reader has moved', ({ instances }) => instances[1]?.machine === 'host-2')
    const lost = await hosts.writerHost()
    const { name } = lost.machine
    await assert.rejects(borealis('maintenance', 'on', '--for', '25h'), /a duration from 1s to 24h/)
    assert.match(await borealis('maintenance', 'on', '--host', name), /\(1h left\).*\nwriters on host-\d: demo-\d/)
    const before = layoutOf(await hosts.complete())
    const sessions = await WriterSessions.of(lost, { connectMsMax: 5000, answerMsMax: 5000 })
    assert.deepEqual(await eventually('a query', () => sessions.query(lost, 'SELECT 1 AS id')), [1])

    await hosts.region.network.cut(lost.machine)
    await third().statusWhen('another host manages', ({ machines }) => machines.some(({ state }) => state === 'silent'))
    await pause(OUTAGE_MS)
    await assert.rejects(sessions.query(lost, 'SELECT 1 AS id'))
    assert.deepEqual(layoutOf(await status()), before)
    assert.match(await borealis('status'), new RegExp(`^${name} is in maintenance mode until`, 'm'))
    assert.deepEqual(await gaugesOn(third()), [`borealis_maintenance_active{host="${name}"} 1`])

    await borealis('failover', 'demo')
    await hosts.survives(lost)
    assert.deepEqual(layoutOf(await status()).nodes, before.nodes)

    assert.equal(await borealis('maintenance', 'off', '--host', name), `maintenance mode is off for ${name}`)
    await third().statusWhen(
      'its instance and its copies have moved',
      (now) => now.instances.every(({ machine }) => machine !== name) && `${layoutOf(now).nodes}` !== `${before.nodes}`,
    )
    await hosts.region.network.heal()
    await hosts.recovers()
  })

  it("does not fail over in the region's maintenance mode when a host is restarted", async () => {
    await borealis('maintenance', 'on')
    const before = await hosts.complete()
    const host = hosts.region.host(writerOf(before).machine)
    await host.borealis('down')
    await host.up()
    await hosts.recovers()
    assert.deepEqual(layoutOf(await status()).instances, layoutOf(before).instances)
  })

  it('replaces a writer whose engine hangs only when maintenance mode has expired', async () => {
    const writer = writerOf(await hosts.complete())
    process.kill(writer.enginePid ?? assert.fail('the writer has no engine'), 'SIGSTOP')
    await pause(10_000)
    assert.deepEqual([writerOf(await status()).name, writerOf(await status()).run], [writer.name, writer.run])
    await borealis('maintenance', 'on', '--for', '1s')
    await third().statusWhen('it has failed over', (now) => writerOf(now).name !== writer.name)
    await hosts.recovers()
    assert.equal(await borealis('maintenance', 'list'), 'maintenance mode is off')
    assert.deepEqual(await gaugesOn(third()), [])
    assert.match(await eventsOn(third()), /is on for host-\d.*turned off for host-\d.*has expired for the region/s)
  })

  it('spreads the writers of clusters that are created at once, and obeys --zone', async () => {
    await assert.rejects(borealis('cluster', 'create', 'one', '--zone', 'd'), /must be a, b or c/)
    await borealis('cluster', 'branch', 'demo', 'clone', '--zone', 'c')
    await Promise.all(['one', 'two'].map((name) => borealis('cluster', 'create', name, '--no-wait')))
    const spread = await status()
    const writers = ['demo', 'clone', 'one', 'two'].map((name) => writerOf(spread, name).machine)
    assert.equal(new Set(writers).size, 4, `${writers}`)

    await borealis('instance', 'create', 'clone', '--zone', 'c', '--no-wait')
    await borealis('cluster', 'create', 'three', '--zone', 'b', '--no-wait')
    const { instances } = await status()
    const machinesOf = (name: string) => instances.flatMap(({ cluster, machine }) => (cluster === name ? machine : []))
    assert.deepEqual([machinesOf('clone'), machinesOf('three')], [['host-3', 'host-3'], ['host-2']])
    await hosts.ledger.check(third())
  })
})
