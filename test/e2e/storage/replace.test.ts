// e2e: if-time
/** Replaces nodes that were lost together with their disks. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { nodeId } from '../../../src/protocol/lsn.ts'
import { setNodeState } from '../../../src/volume/records/fleet-nodes.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { LedgerWriter } from '../../support/storage/ledger.ts'
import { checkLedger } from '../../support/storage/ledger-check.ts'
import { LedgerFollower } from '../../support/storage/ledger-follower.ts'
import { startLedgerVolume } from '../../support/storage/ledger-volume.ts'

const CHANGE_MS_MAX = 60_000
const QUIET_MS = 500

describe('replacing lost nodes', async () => {
  const random = new Random(printedSeed('replace'))
  const { fleet, client, volume, ledger } = await startLedgerVolume(random, 'nodes')
  let writer: LedgerWriter
  let follower: LedgerFollower

  before(async () => {
    writer = new LedgerWriter(ledger, fleet.registryPath, volume)
    await writer.opened()
    await writer.progress(500)
    follower = new LedgerFollower(client, volume, ledger)
  })
  after(async () => {
    await follower?.stop()
    await fleet.stop()
  })

  async function lose(name: string): Promise<void> {
    const nodeProcess = fleet.processOf(name)
    await nodeProcess.kill()
    nodeProcess.wipe(name)
    // A lost node must first be marked as draining, so that it is not chosen as a replacement.
    await setNodeState(fleet.registry, name, 'draining')
  }

  /** Replaces a node in every group during writes and reads. */
  async function replace(name: string): Promise<void> {
    const startedMs = performance.now()
    const before = writer.count
    const groups = await client.membership.replaceNode(nodeId(name), 4, CHANGE_MS_MAX)
    const ms = (performance.now() - startedMs).toFixed(0)
    console.log(`${name} replaced in ${groups} groups in ${ms} ms; ${writer.count - before} writes meanwhile`)
    assert.equal(groups, 3)
  }

  const nodesOfGroups = async (): Promise<Set<string>> => {
    const groups = await client.membership.findGroups(() => true)
    return new Set(groups.flatMap(({ config }) => config.members.map(({ node }) => node)))
  }

  it('works under load, with a new node', async () => {
    await lose('a1')
    await fleet.addProcess('a', ['a3'])
    await writer.progress()
    await replace('a1')
    assert.deepEqual([...(await nodesOfGroups())].sort(), ['a2', 'a3', 'b1', 'b2', 'c1', 'c2'])
    await writer.progress(200)
  })

  it('restores a group that lost a zone and one more node, so that writes continue', async () => {
    await Promise.all(['b1', 'b2', 'c1'].map(lose))
    await until('writes stop', async () => {
      const { count } = writer
      await pause(QUIET_MS)
      return count === writer.count
    })
    await fleet.addProcess('b', ['b3', 'b4'])
    await replace('b1')
    await writer.progress(100)
    await replace('b2')
    await writer.progress(100)
  })

  it('works with the same node and an empty disk', async () => {
    const nodeProcess = fleet.processOf('c1')
    const before = nodeProcess.nodes[0]?.incarnation
    await nodeProcess.start()
    assert.notEqual(nodeProcess.nodes[0]?.incarnation, before)
    await nodeProcess.register(fleet.registry)
    await replace('c1')
    await writer.progress(100)
    assert.deepEqual([...(await nodesOfGroups())].sort(), ['a2', 'a3', 'b3', 'b4', 'c1', 'c2'])
  })

  it('loses and tears nothing, on any copy', async () => {
    await follower.stop()
    await writer.stop()
    assert.deepEqual(follower.problems, [])
    await checkLedger(client, volume, ledger, random)
    fleet.checkThatNoneStopped()
  })
})
