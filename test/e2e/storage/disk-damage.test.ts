// e2e: if-time
/**
 * Damages files of one node. It must never return wrong bytes. It must repair the damage from its peers, or refuse to start
 * with a one-line message if it has lost state that peers cannot replace.
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { blockNumber, nodeId } from '../../../src/protocol/lsn.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { printedSeed, until } from '../../support/harness/waiting.ts'
import { LedgerWriter } from '../../support/storage/ledger.ts'
import { checkCopies, checkLedger } from '../../support/storage/ledger-check.ts'
import { type LedgerImage, writtenBy } from '../../support/storage/ledger-image.ts'
import { startLedgerVolume } from '../../support/storage/ledger-volume.ts'
import type { FleetProcess } from '../../support/storage/process-fleet.ts'
import { CopyReader } from './copy-reader.ts'
import { cutFile, deleteFile, flipByte, type NodeFileKind, nodeFiles, tearLog } from './disk-damage.ts'

/** The time limit on a busy machine; writes take a second on an idle one. */
const WRITE_MS_MAX = 120_000

/** More rounds for log and layers, where the effect depends most on the position of the byte. */
const ROUNDS = { log: 2, layer: 2, manifest: 1, volume: 1, identity: 1 } as const satisfies Record<NodeFileKind, number>

describe('a node with damaged files', async () => {
  const random = new Random(printedSeed('disk damage'))
  const { fleet, client, volume, ledger } = await startLedgerVolume(random, 'nodes')
  let image: LedgerImage
  /** Keeps the volume open, like an idle database. */
  let holder: VolumeWriter

  before(() => write(1500))
  after(() => fleet.stop())

  /** Writes to the volume, and then keeps it open. */
  async function write(count: number, meanwhile: () => Promise<void> = async () => {}): Promise<void> {
    holder?.close()
    const writer = new LedgerWriter(ledger, fleet.registryPath, volume, { clients: 8, pauseMs: 1 })
    try {
      await writer.opened()
      await writer.progress(count, WRITE_MS_MAX)
      await meanwhile()
    } catch (error) {
      await writer.kill()
      throw error
    }
    await writer.stop()
    holder = await client.volumes.open(volume)
    image = ledger.image()
    ledger.advance(image, writtenBy(await holder.read(blockNumber(0))).number)
  }

  /** The node must never return wrong bytes after its start, and must soon have no suspect segment. */
  async function startAndHeal(nodeProcess: FleetProcess, damage: string): Promise<void> {
    await nodeProcess.start()
    const reader = new CopyReader(client, volume, image, nodeProcess.names[0] as string, holder.vdl)
    try {
      await checkCopies(client, volume, image, holder.vdl)
      await until('no segment is suspect', async () => (await reader.suspects()) === 0)
      const rounds = reader.rounds + 2
      await until('every block was read twice', () => reader.rounds >= rounds)
    } catch (error) {
      throw new Error(`after damage of ${damage}: ${(error as Error).message}`, { cause: error })
    } finally {
      await reader.stop()
    }
    assert.deepEqual(reader.problems, [], `after damage of ${damage}`)
    assert(reader.served > 0 || nodeFiles(folderOf(nodeProcess), 'layer').length === 0)
  }

  async function refusesToStart(nodeProcess: FleetProcess, line: RegExp): Promise<void> {
    const before = nodeProcess.stderr.length
    await assert.rejects(nodeProcess.start())
    const said = await until('the node prints the reason', () => {
      const text = nodeProcess.stderr.slice(before)
      return text.endsWith('\n') && text
    })
    assert.match(said, line)
    assert.equal(said.split('\n').length, 2, `one line, not ${said}`)
  }

  /** Replaces a node that cannot be repaired by one with the same name and an empty disk. */
  async function replace(name: string): Promise<void> {
    const nodeProcess = fleet.processOf(name)
    nodeProcess.wipe(name)
    await nodeProcess.start()
    await nodeProcess.register(fleet.registry)
    await client.membership.replaceNode(nodeId(name), 4, 60_000)
    await checkCopies(client, volume, image, holder.vdl)
  }

  /** Stops a random node that has files of this kind. Only nodes with full copies have layers. */
  const stopped = async (kind: NodeFileKind = 'log'): Promise<FleetProcess> => {
    const having = fleet.processes.filter((nodeProcess) => nodeFiles(folderOf(nodeProcess), kind).length > 0)
    const nodeProcess = random.pick(having)
    if (random.chance(0.5)) await nodeProcess.stop()
    else await nodeProcess.kill()
    return nodeProcess
  }
  const folderOf = (nodeProcess: FleetProcess): string => nodeProcess.folderOf(nodeProcess.names[0] as string)

  for (const kind of ['log', 'layer', 'manifest', 'volume', 'identity'] as const satisfies NodeFileKind[]) {
    it(`repairs a changed byte in a ${kind} file`, async () => {
      for (let round = 0; round < ROUNDS[kind]; round++) {
        const nodeProcess = await stopped(kind)
        await startAndHeal(nodeProcess, flipByte(random.pick(nodeFiles(folderOf(nodeProcess), kind)), random))
      }
    })
  }

  it('repairs many changed bytes in files of all kinds', async () => {
    const nodeProcess = await stopped('layer')
    const damage: string[] = []
    for (const kind of ['log', 'layer', 'layer', 'layer', 'manifest'] as const) {
      damage.push(flipByte(random.pick(nodeFiles(folderOf(nodeProcess), kind)), random))
    }
    await startAndHeal(nodeProcess, damage.join(', '))
  })

  it('repairs a deleted and a truncated layer', async () => {
    for (const break_ of [deleteFile, cutFile]) {
      const nodeProcess = await stopped('layer')
      await startAndHeal(nodeProcess, break_(random.pick(nodeFiles(folderOf(nodeProcess), 'layer'))))
    }
  })

  it('restores a segment when both copies of its manifest are damaged', async () => {
    const nodeProcess = await stopped()
    const [a = '', b = ''] = nodeFiles(folderOf(nodeProcess), 'manifest')
    await startAndHeal(nodeProcess, `${flipByte(a, random)} and ${flipByte(b, random)}`)
  })

  for (const pages of [0.5, 1, 3]) {
    it(`restores the last ${pages === 0.5 ? 'half page' : `${pages} pages`} of its log after they were overwritten with zeros`, async () => {
      let nodeProcess: FleetProcess | undefined
      // The node is stopped under load, like by a power cut.
      await write(50, async () => {
        nodeProcess = random.pick(fleet.processes)
        await nodeProcess.kill()
      })
      assert(nodeProcess !== undefined)
      await startAndHeal(nodeProcess, tearLog(folderOf(nodeProcess), pages))
    })
  }

  for (const [kind, line] of [
    ['identity', /^\S+Z node [abc][12]: the identity of this node is damaged: replace the node\n$/],
    ['volume', /^\S+Z node [abc][12]: the promises of this node about vol-[0-9a-f]{8} are lost: replace the node\n$/],
  ] as const) {
    it(`refuses to start if both copies of its ${kind} file are damaged`, async () => {
      const nodeProcess = await stopped()
      const files = nodeFiles(folderOf(nodeProcess), kind)
      assert.equal(files.length, 2)
      for (const path of files) flipByte(path, random)
      await refusesToStart(nodeProcess, line)
      await replace(nodeProcess.names[0] as string)
    })
  }

  it('refuses to start if a file of its log is truncated', async () => {
    const nodeProcess = await stopped()
    cutFile(random.pick(nodeFiles(folderOf(nodeProcess), 'log')))
    await refusesToStart(nodeProcess, /^\S+Z node [abc][12]: log\/\S+ has \d+ bytes, not the \d+ of a log file\n$/)
    await replace(nodeProcess.names[0] as string)
  })

  it('has lost nothing at the end', async () => {
    await write(200)
    holder.close()
    await checkLedger(client, volume, ledger, random)
    fleet.checkThatNoneStopped()
  })
})
