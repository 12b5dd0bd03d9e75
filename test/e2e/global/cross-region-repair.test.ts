// e2e: always
/** A cross-region etcd on slow links loses disks and regions, and is removed at last. */
import assert from 'node:assert/strict'
import { cpSync, globSync, lstatSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { after, afterEach, before, describe, it, type TestContext } from 'node:test'
import { findMemberProcess } from '../../../src/host/peers/etcd-member-folder.ts'
import { voterAccess } from '../../../src/link/etcd/voter-client.ts'
import type { EtcdIdentity } from '../../../src/link/interface/cross-region-etcd.ts'
import { EtcdConnection } from '../../../src/system/etcd/etcd-connection.ts'
import { LinkedRegion, seesAllVote } from '../../support/global/linked-region.ts'
import { pause, until } from '../../support/harness/waiting.ts'

/** The most that the manual allows. */
const ROUND_TRIP_MS = 300
const SETTLE_MS_MAX = 180_000
const patient = { timeoutMs: SETTLE_MS_MAX }
const SHOP = { scope: 'shop', what: 'global cluster shop' }
const BOOKS = { scope: 'books', what: 'DSQL cluster books' }

describe('a cross-region etcd under faults', () => {
  const all: LinkedRegion[] = []
  let east: LinkedRegion
  let west: LinkedRegion
  let witness: LinkedRegion
  let etcd: EtcdIdentity
  let writes = 0

  async function start(name: string): Promise<LinkedRegion> {
    const region = await LinkedRegion.start(name, ROUND_TRIP_MS)
    all.push(region)
    return region
  }
  before(async () => {
    ;[east, west, witness] = await Promise.all([start('local-1'), start('local-2'), start('local-3')])
    await east.pairWith([west])
    await witness.pairWith([east, west], 'witness')
  })
  afterEach((test) => void ((test as TestContext).passed || console.log(all.map((each) => each.logs()).join('\n'))))
  after(() => Promise.all(all.map((each) => each[Symbol.asyncDispose]())))

  const cellsIn = (region: LinkedRegion, { scope } = SHOP) => region.links.etcd.cells({ etcd, scope })
  const eventually = (what: string, condition: () => boolean | Promise<boolean>) =>
    until(what, condition, SETTLE_MS_MAX)
  const untilAllVote = () => eventually('all members vote', () => [east, west, witness].every(seesAllVote))
  const replace = (lost: string, successor: string) => east.commands.replaceRegion({ lost, successor }, east.say)

  /** Checks that the last write is there, and adds one. */
  async function writeIn(region: LinkedRegion): Promise<void> {
    const { value, revision } = await cellsIn(region).read('count', patient)
    assert.equal(Number(value), writes)
    assert.equal((await cellsIn(region).swap('count', revision, `${++writes}`, patient)).cell.value, `${writes}`)
  }

  /** Sends a request to a region's own member until that responds. */
  async function call<T>({ home, name }: LinkedRegion, path: string, body: object): Promise<T> {
    const connection = new EtcdConnection({
      ...voterAccess({ home, region: name, etcd: () => etcd }),
      endpoints: () => [name],
    })
    return (await connection.call<T>(path, body, { ...patient, attemptMs: 10_000 }).finally(() => connection.close()))
      .body
  }

  const memberIdOf = async (region: LinkedRegion): Promise<string> =>
    (await call<{ header: { member_id: string } }>(region, 'maintenance/status', {})).header.member_id

  it('is completed after all regions have stopped during its creation', async () => {
    const open = () => west.links.etcd.open([west.name, east.name, witness.name], SHOP)
    const interrupted = assert.rejects(open(), { code: 'NoAnswer' })
    await eventually('a second member', () => [west, witness].some((each) => each.memberFolders().length > 0))
    const id = east.links.etcd.statuses()[0]?.id
    await Promise.all([interrupted, ...all.map((each) => each.down())])
    for (const each of all) each.up()
    etcd = await until('the etcd', () => open().catch(() => undefined), SETTLE_MS_MAX)
    assert.equal(etcd.id, id)
    west.uses = [{ ...SHOP, etcd }]
    await writeIn(east)
    await untilAllVote()
  })

  it('works with two regions but not with one, and keeps its members through restarts', async () => {
    const id = await memberIdOf(east)
    await east.down()
    await writeIn(west)
    await witness.down()
    await assert.rejects(cellsIn(west).read('count', { timeoutMs: 2000 }), { code: 'NoAnswer' })
    east.up()
    await writeIn(east)
    witness.up()
    await untilAllVote()
    assert.equal(await memberIdOf(east), id)
  })

  it('gives a member without its data a new id, and a snapshot', async () => {
    // More entries than the leader keeps.
    const put = () => call(west, 'kv/put', { key: btoa('filler'), value: 'A'.repeat(4000) })
    for (let round = 0; round < 12; round++) await Promise.all(Array.from({ length: 100 }, put))
    const id = await memberIdOf(east)
    await east.down()
    rmSync(east.memberFolders()[0] as string, { recursive: true })
    east.up()
    await writeIn(east)
    await untilAllVote()
    assert.notEqual(await memberIdOf(east), id)
  })

  it('replaces a member that keeps crashing', async () => {
    const [id, folder] = [await memberIdOf(west), west.memberFolders()[0] as string]
    await west.down()
    for (const path of globSync(`${folder}/data/member/wal/*.wal`)) writeFileSync(path, 'damaged'.repeat(100))
    west.up()
    await untilAllVote()
    assert.notEqual(await memberIdOf(west), id)
  })

  it('ends the alarm NOSPACE', async () => {
    await call(west, 'maintenance/alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberID: await memberIdOf(west) })
    await writeIn(west)
    await eventually('the notice', () => all.some(({ said }) => /NOSPACE of etcd is disarmed/.test(said.join())))
  })

  it('never starts a member from an older copy of its home', async () => {
    const { root } = witness.home
    const id = await memberIdOf(witness)
    await witness.down()
    cpSync(root, `${root}.copy`, { recursive: true, filter: (path) => !lstatSync(path).isSocket() })
    witness.up()
    await untilAllVote()
    // Only the witness and the west have the next write. The east and the old copy would be a quorum without it.
    const folder = witness.memberFolders()[0] as string
    const markIn = (path: string): number => JSON.parse(readFileSync(`${path}/marks.json`, 'utf8'))[2].count
    await eventually('the east has the mark', () => markIn(east.memberFolders()[0] as string) === markIn(folder))
    await east.down()
    await writeIn(west)
    await Promise.all([west.down(), witness.down()])
    rmSync(root, { recursive: true })
    renameSync(`${root}.copy`, root)
    for (const each of [east, witness]) each.up()
    await eventually('the warning', () => /older copy/.test(`${witness.links.etcd.statuses()[0]?.problems}`))
    assert.equal(findMemberProcess({ folder }), undefined)
    west.up()
    await untilAllVote()
    assert.notEqual(await memberIdOf(witness), id)
    await writeIn(witness)
  })

  it('replaces a lost region only if both others agree, and locks it out', async () => {
    const [lost, successor] = [witness, await start('local-4')]
    await successor.pairWith([east], 'witness')
    await assert.rejects(replace(lost.name, successor.name), /local-3 still responds/)
    await lost.down()
    await assert.rejects(replace(lost.name, west.name), /is a voter already/)
    await assert.rejects(replace(lost.name, successor.name), /local-2 is not paired with local-4/)
    await successor.pairWith([west], 'witness')
    west.objections = ['it has the only copy']
    await assert.rejects(replace(lost.name, successor.name), /it has the only copy/)
    assert.deepEqual(east.links.etcd.find(etcd.id), etcd)
    west.objections = []
    for (const _ of ['first', 'retry']) await replace(lost.name, successor.name)
    witness = successor
    for (const { links } of [east, west, witness])
      assert.deepEqual(links.etcd.find(etcd.id)?.voters, ['local-1', 'local-2', 'local-4'])
    await east.down()
    await writeIn(witness)
    for (const each of [east, lost]) each.up()
    await eventually('the lost region deletes its member', () => lost.memberFolders().length === 0)
    await assert.rejects(cellsIn(lost).read('count', patient), { code: 'Forbidden' })
    await east.commands.removeRegion({ name: lost.name }, east.say)
    await lost.down()
    await untilAllVote()
  })

  it('takes a new region of the same name for a voter only after the command', async () => {
    const { name } = witness
    await witness.down()
    for (const each of [east, west]) await each.commands.removeRegion({ name, force: true }, each.say)
    witness = await start(name)
    await witness.pairWith([east, west], 'witness')
    await assert.rejects(cellsIn(witness).read('count', patient), { code: 'Forbidden' })
    await replace(name, name)
    await writeIn(witness)
  })

  it('deletes nothing while a voter is silent, then unused keys, and at last itself', async () => {
    await east.links.etcd.open([east.name, west.name, witness.name], BOOKS)
    east.uses = [{ ...BOOKS, etcd }]
    await cellsIn(east, BOOKS).swap('title', 0, 'kept', patient)
    await witness.down()
    await pause(2000)
    east.uses = []
    west.uses = []
    await pause(22_000)
    const title = async () => (await cellsIn(east, BOOKS).read('title', patient)).value
    assert.equal(await title(), 'kept')
    witness.uses = [{ ...SHOP, etcd }]
    witness.up()
    await eventually('the unused scope is deleted', async () => (await title()) === null)
    await writeIn(east)
    witness.uses = []
    await eventually('all members are deleted', () =>
      [east, west, witness].every((each) => each.memberFolders().length === 0),
    )
    assert.equal(east.links.etcd.find(etcd.id), undefined)
    await witness.commands.removeRegion({ name: east.name }, witness.say)
  })
})
