// e2e: always
/** Real members of etcd behind real links: two regions, their witness, and a fourth region. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import { after, afterEach, before, describe, it, type TestContext } from 'node:test'
import { connectThroughRouter } from '../../../src/host/cross-region/router-connection.ts'
import { MEMBER_PORTS } from '../../../src/host/peers/cross-region-folder.ts'
import { findMemberProcess } from '../../../src/host/peers/etcd-member-folder.ts'
import { readFirstLine } from '../../../src/host/peers/peer-protocol.ts'
import { connectThroughLink } from '../../../src/link/connection/link-socket.ts'
import { etcdTunnel } from '../../../src/link/etcd/etcd-routes.ts'
import { connectToVoters } from '../../../src/link/etcd/voter-client.ts'
import type { EtcdIdentity } from '../../../src/link/interface/cross-region-etcd.ts'
import { LinkedRegion } from '../../support/global/linked-region.ts'
import { until } from '../../support/harness/waiting.ts'

const patient = { timeoutMs: 60_000 }
const SHOP = { scope: 'shop', what: 'global cluster shop' }

describe('a cross-region etcd', () => {
  let east: LinkedRegion
  let west: LinkedRegion
  let witness: LinkedRegion
  let guest: LinkedRegion
  let etcd: EtcdIdentity
  const all = () => [east, west, witness, guest]
  const cellsIn = (region: LinkedRegion, scope = SHOP.scope) => region.links.etcd.cells({ etcd, scope })
  const pidIn = (region: LinkedRegion): number =>
    findMemberProcess({ folder: region.memberFolders()[0] as string })?.pid ?? assert.fail('no member runs')

  before(async () => {
    const start = (number: number) => LinkedRegion.start(`local-${number}`)
    ;[east, west, witness, guest] = await Promise.all([start(2), start(3), start(1), start(4)])
    await east.pairWith([west, guest])
    await witness.pairWith([east, west], 'witness')
  })
  afterEach(
    (test) =>
      void (
        (test as TestContext).passed ||
        console.log(
          all()
            .map((each) => each.logs())
            .join('\n'),
        )
      ),
  )
  after(() => Promise.all(all().map((each) => each[Symbol.asyncDispose]())))

  it('needs three regions that are paired with each other, and otherwise creates nothing', async () => {
    const open = (third: string) => east.links.etcd.open([east.name, west.name, third], SHOP)
    await assert.rejects(open('local-9'), /local-2 is not paired with local-9/)
    await assert.rejects(open(guest.name), /local-[34] is not paired with local-[34]/)
    await assert.rejects(open(west.name), /two other regions/)
    assert.deepEqual(
      all().flatMap(({ links }) => links.etcd.statuses()),
      [],
    )
  })

  it('is created once when two regions ask at the same time', async () => {
    const [first, second] = await Promise.all([
      east.links.etcd.open([east.name, west.name, witness.name], SHOP),
      west.links.etcd.open([west.name, east.name, witness.name], { scope: 'books', what: 'DSQL cluster books' }),
    ])
    etcd = first
    assert.deepEqual(second, first)
    assert.deepEqual(witness.links.etcd.find(etcd.id), first)
    assert.deepEqual(
      all().map((each) => each.memberFolders().length),
      [1, 1, 1, 0],
    )
  })

  it('lets one of concurrent swaps win', async () => {
    assert.deepEqual(await cellsIn(west).read('lease', patient), { value: null, revision: 0 })
    const voters = [east, west, witness]
    const results = await Promise.all(voters.map((each) => cellsIn(each).swap('lease', 0, each.name, patient)))
    const cell = await cellsIn(east).read('lease', patient)
    assert(cell.revision > 0)
    for (const [index, result] of results.entries()) {
      assert.deepEqual(result.cell, cell)
      assert(!result.isSwapped || cell.value === voters[index]?.name)
    }
    await assert.rejects(cellsIn(east).swap('lease', cell.revision, 'x'.repeat(65_537)), /at most 65536 bytes/)
  })

  it('serves another region only the cells of which it is a guest', async () => {
    await assert.rejects(cellsIn(guest).read('lease', patient), { code: 'Forbidden' })
    west.uses = [{ ...SHOP, etcd, guests: [guest.name] }]
    const cell = await until('access', () =>
      cellsIn(guest)
        .read('lease')
        .catch(() => undefined),
    )
    assert.deepEqual(cell, await cellsIn(east).read('lease', patient))
    await assert.rejects(cellsIn(guest, 'books').read('lease', patient), { code: 'Forbidden' })
    await assert.rejects(cellsIn(guest).read('../books/lease'), /letters, digits and hyphens/)
  })

  it('has tunnels only for its voters and their present members', async () => {
    for (const port of MEMBER_PORTS) {
      const askFrom = async ({ home }: LinkedRegion): Promise<string> => {
        const socket = await connectThroughLink(home, east.name, etcdTunnel(etcd.id, port))
        socket.write('GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n')
        return readFirstLine(socket).finally(() => socket.destroy())
      }
      assert.match(await askFrom(witness), /200 OK/)
      await assert.rejects(askFrom(guest))
    }
    await assert.rejects(
      connectThroughRouter(east.home, null, { etcd: etcd.id, to: 0, from: '0'.repeat(16) }),
      /was replaced/,
    )
  })

  it('has no TCP socket, and a directory that other users cannot enter', () => {
    assert.equal(statSync(east.memberFolders()[0] as string).mode & 0o077, 0)
    const pid = pidIn(east)
    process.kill(pid, 'SIGSTOP')
    try {
      const tcp = readdirSync('/proc/net').flatMap((name) =>
        /^tcp6?$/.test(name) ? readFileSync(`/proc/net/${name}`, 'utf8').split('\n') : [],
      )
      const sockets = new Set(tcp.map((row) => `socket:[${row.trim().split(/\s+/)[9]}]`))
      for (const fd of readdirSync(`/proc/${pid}/fd`)) assert(!sockets.has(readlinkSync(`/proc/${pid}/fd/${fd}`)))
    } finally {
      process.kill(pid, 'SIGCONT')
    }
  })

  it('keeps its voters paired', async () => {
    await assert.rejects(
      witness.commands.removeRegion({ name: east.name }, witness.say),
      /votes in .*global cluster shop/,
    )
    await assert.rejects(east.commands.removeRegion({ name: west.name, force: true }, east.say), /local-3 responds/)
  })

  it('serves a region whose own member, the leader, hangs', async (context) => {
    const client = connectToVoters({ home: east.home, region: east.name, etcd: () => etcd })
    context.after(() => client.close())
    const move = async (): Promise<boolean> => {
      await client.moveLeaderTo(east.name)
      const { id, leader } = await client.status(east.name)
      return id === leader
    }
    await until('the leader has moved', () => move().catch(() => false), patient.timeoutMs)
    const pid = pidIn(east)
    process.kill(pid, 'SIGSTOP')
    context.after(() => process.kill(pid, 'SIGCONT'))
    assert.equal((await cellsIn(east).swap('other', 0, 'written', patient)).cell.value, 'written')
    assert.equal(`${(await client.get('scopes/shop/other', patient))?.value}`, 'written')
  })
})
