// e2e: if-time, alone
/** The copies of a volume follow the hosts of its region, while it is written. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { CopyCount } from '../../../src/protocol/group.ts'
import { blockNumber, type VolumeId } from '../../../src/protocol/lsn.ts'
import { readNodeRecords } from '../../../src/region/storage/node-records.ts'
import { waitUntilCaughtUp } from '../../../src/volume/fleet/catch-up.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { StorageHosts } from './storage-hosts.ts'

const BLOCKS = 64
const GEOMETRY = { blockBytes: 1024, blocksPerGroup: BLOCKS / 2 }
const WAIT_MS_MAX = 180_000

/** Requests to nodes time out on a busy machine. */
const retried = <T>(what: string, work: () => Promise<T>): Promise<T> =>
  until(what, () => work().catch(() => undefined), WAIT_MS_MAX)

/** A region of one host, with a volume of two groups that is written all the time. */
function writtenRegion(copies: CopyCount) {
  let region: StorageHosts
  let fleet: Fleet
  let volume: VolumeId
  let writing: Promise<void>
  let acknowledged = 0
  let isEnding = false

  before(async () => {
    region = new StorageHosts(copies)
    await region.startManager()
    await until('the nodes run', () => region.manager.storage.zones.isSettled, WAIT_MS_MAX)
    fleet = openFleet(region.registry)
    volume = await fleet.volumes.create(GEOMETRY)
    const writer = await fleet.volumes.open(volume)
    writing = (async () => {
      for (; !isEnding; await pause(acknowledged < BLOCKS ? 0 : 20)) {
        const bytes = Buffer.alloc(GEOMETRY.blockBytes)
        bytes.writeUInt32BE(acknowledged)
        await writer.write([{ block: blockNumber(acknowledged % BLOCKS), bytes }])
        await writer.sync()
        acknowledged++
      }
    })()
    await until('all blocks are written', () => acknowledged > BLOCKS, WAIT_MS_MAX)
  })

  after(async () => {
    isEnding = true
    writing.catch(() => {})
    fleet.close()
    await region[Symbol.asyncDispose]()
  })

  async function writesGoOn(): Promise<void> {
    const before = acknowledged
    await Promise.race([writing, until('writes go on', () => acknowledged > before + 3, WAIT_MS_MAX)])
  }

  /** Waits until each group has its copies on these hosts, in the order of their numbers, and no node is coming or leaving. */
  async function copiesAreOn(expected: string, isComplete = true): Promise<void> {
    let found: string[] = []
    const isPlaced = async (): Promise<boolean> => {
      const nodes = await readNodeRecords(region.registry)
      const hostOf = (disk: string) => nodes.find(({ incarnation }) => incarnation === disk)?.machine.slice(-1)
      const groups = await fleet.membership.records.memberships()
      found = groups.map(({ config }) =>
        config.members
          .map(({ incarnation }) => hostOf(incarnation) ?? '?')
          .sort()
          .join(''),
      )
      return found.every((each) => each === expected) && (!isComplete || nodes.every(({ state }) => state === 'ready'))
    }
    await until('the copies have moved', isPlaced, WAIT_MS_MAX).catch((error) => assert.fail(`${error}: ${found}`))
    await writesGoOn()
    const count = acknowledged
    const view = await retried('a view opens', async () =>
      fleet.volumes.view(volume, await fleet.volumes.acknowledgedHead(volume)),
    )
    for (let n = count - BLOCKS; n < count; n++)
      assert(Buffer.from(await view.read(blockNumber(n % BLOCKS))).readUInt32BE() >= n, `write ${n} is there`)
    await view.close()
  }

  const losses = async () => (await region.manager.storage.byMachine()).map(({ loss }) => loss)
  const lossesAre = (expected: readonly string[]) =>
    until(`losses are ${expected}`, async () => `${await losses()}` === `${expected}`, WAIT_MS_MAX)
  return { hosts: () => region, copiesAreOn, writesGoOn, lossesAre }
}

describe('six copies on several hosts', () => {
  const { hosts, copiesAreOn, writesGoOn, lossesAre } = writtenRegion(6)
  const status = () => hosts().manager.storage.zones.status()

  it('move to two hosts that join at once, although the manager changes meanwhile', async () => {
    const region = hosts()
    const { pid } = status()[0]!
    region.join('b')
    await until('new nodes are planned', () => status().some(({ machine }) => machine === 'host-2'), WAIT_MS_MAX)
    region.join('c')
    await region.startManager()
    await copiesAreOn('112233')
    assert.deepEqual(
      ['host-1', 'host-2', 'host-3'].map((name) => region.host(name).folders.join(' ')),
      ['a1 a2', 'b3 b4', 'c3 c4'],
    )
    assert.equal(status()[0]?.pid, pid)
    await lossesAre(['none', 'none', 'none'])
  })

  it('wait for one of three hosts, while volumes are created and deleted', async () => {
    const region = hosts()
    const deleted = await region.manager.fleet.volumes.create(GEOMETRY)
    await region.host('host-2').switchOff()
    await region.startManager()
    const { fleet } = region.manager
    await fleet.volumes.create(GEOMETRY)
    await retried('the volume is deleted', () => fleet.volumes.delete(deleted).then(() => true))
    await region.passLostTime()
    await copiesAreOn('112233')
    assert.deepEqual(
      status().flatMap(({ id, state }) => (state === 'unreachable' ? id : [])),
      ['b3', 'b4'],
    )
    await lossesAre(['loses-data', 'none', 'loses-data'])

    region.host('host-2').switchOn()
    assert(await waitUntilCaughtUp(fleet.dependencies, fleet.membership, new Set(['b3', 'b4']), WAIT_MS_MAX))
    await until('its segments are dropped', async () => (await region.registry.list('drop/')).length === 0, WAIT_MS_MAX)
    const { address } = status().find(({ id }) => id === 'b3')!
    const { volumes } = (await fleet.dependencies.client.call(address, 'status', {}, WAIT_MS_MAX)).value
    assert.deepEqual(volumes.map(({ volume }) => volume).sort(), (await fleet.volumes.list()).sort())
  })

  it('are rebuilt on a host that returns with an empty disk', async () => {
    const region = hosts()
    const disk = async () => (await readNodeRecords(region.registry)).find(({ node }) => node === 'c4')?.incarnation
    const before = await disk()
    await region.host('host-3').switchOff()
    await writesGoOn()
    region.host('host-3').switchOn('empty disk')
    await until('the new disk is known', async () => (await disk()) !== before, WAIT_MS_MAX)
    await copiesAreOn('112233')
  })

  if (!TESTS_ALL) return

  it('are spread over the hosts of a zone, and rebuilt on one while the other is lost', async () => {
    const region = hosts()
    region.join('b')
    await copiesAreOn('112334')
    await region.host('host-2').switchOff()
    await region.passLostTime()
    await copiesAreOn('113344', false)
    await until('its nodes are given up', () => status().every(({ id }) => id !== 'b3' && id !== 'b4'), WAIT_MS_MAX)
    region.host('host-2').switchOn()
    await copiesAreOn('112334')
    assert.deepEqual(
      region.host('host-2').folders.filter((name) => name === 'b3' || name === 'b4'),
      [],
    )
  })

  it('are divided between the other zones while the only host of a zone is lost', async () => {
    const region = hosts()
    await region.host('host-3').switchOff()
    await region.passLostTime()
    await copiesAreOn('111244', false)
    await lossesAre(['stops-writes', 'none', 'none', 'none'])
    region.host('host-3').switchOn()
    await copiesAreOn('112334')
    assert.deepEqual(region.host('host-1').folders, ['a1', 'a2'])
  })

  it('leave a host that is drained, and one that is removed', async () => {
    const region = hosts()
    region.drain('host-4')
    await copiesAreOn('112233')
    assert.deepEqual(region.host('host-4').folders, [])
    assert.deepEqual((await region.manager.storage.byMachine())[3], {
      machine: 'host-4',
      nodes: [],
      copies: 0,
      loss: 'none',
    })
    region.remove('host-4')
    await region.host('host-3').switchOff()
    region.remove('host-3')
    await copiesAreOn('111122')
    const warning = 'losing host-1 could lose data'
    await until('status warns', () => region.manager.storage.lossWarning === warning, WAIT_MS_MAX)
  })
})

if (TESTS_ALL)
  describe('three copies on several hosts', () => {
    const { hosts, copiesAreOn } = writtenRegion(3)

    it('move to the hosts of their zones', async () => {
      hosts().join('b')
      hosts().join('c')
      await copiesAreOn('123')
    })
  })

describe('one copy on several hosts', () => {
  const { hosts, copiesAreOn, lossesAre } = writtenRegion(1)

  it('moves only when its host is drained', async () => {
    const region = hosts()
    region.join('b')
    await region.manager.storage.maintain(new Set())
    await copiesAreOn('1')
    await lossesAre(['loses-data', 'none'])
    region.drain('host-1')
    await copiesAreOn('2')
    assert.deepEqual(region.host('host-1').folders, [])
    await lossesAre(['none', 'loses-data'])
  })
})
