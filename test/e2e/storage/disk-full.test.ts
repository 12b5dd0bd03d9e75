// e2e: if-time
/**
 * Fills real disks. A node with a full disk reports it and refuses records, while the others continue. If too many disks are
 * full, writes wait, and continue when space is free.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import type { NodeStatus } from '../../../src/protocol/calls.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'
import type { Fleet } from '../../../src/volume/tcp-fleet.ts'
import { type FileSystemKind, SmallFileSystem, whyNotMountable } from '../../support/faults/small-file-system.ts'
import { printedSeed, until } from '../../support/harness/waiting.ts'
import { Ledger, LedgerWriter } from '../../support/storage/ledger.ts'
import { checkLedger } from '../../support/storage/ledger-check.ts'
import { LedgerFollower } from '../../support/storage/ledger-follower.ts'
import { LEDGER_GEOMETRY } from '../../support/storage/ledger-image.ts'
import { ProcessFleet, SMALL_NODES } from '../../support/storage/process-fleet.ts'

/** Includes space for the log of tails, which they keep while a full copy cannot flush. */
const DISK_BYTES = 128 << 20

const FILL_EVERY_MS = 50

interface Kind {
  readonly kind: FileSystemKind
  readonly what: string
  /** The option `reserveBytes` of the nodes. */
  readonly reserveBytes: number
  /** The free space that other files leave. */
  readonly leaveBytes: number
}

const KINDS: readonly Kind[] = [
  // With a reserve, the node refuses appends early, so that its background work still has space.
  { kind: 'tmpfs', what: 'up to the reserve', reserveBytes: 16 << 20, leaveBytes: 8 << 20 },
  // Without a reserve, any write can fail: to the log, to layers and to state files.
  { kind: 'ext4', what: 'up to the last byte', reserveBytes: 1, leaveBytes: 0 },
]

for (const { kind, what, reserveBytes, leaveBytes } of KINDS) {
  const skip = whyNotMountable(kind) ?? false
  describe(`disks that are filled ${what} (${kind})`, { skip }, () => {
    const random = new Random(printedSeed(`disk full, ${kind}`))
    const disks = new Map<string, SmallFileSystem>()
    const fillings = new Map<string, NodeJS.Timeout>()
    let fleet: ProcessFleet
    let client: Fleet
    let volume: VolumeId
    let ledger: Ledger
    let writer: LedgerWriter
    let follower: LedgerFollower

    before(async () => {
      fleet = await ProcessFleet.start('zones', { ...SMALL_NODES, reserveBytes }, (home) => {
        for (const name of ['a1', 'a2', 'b1', 'b2']) {
          disks.set(name, SmallFileSystem.mount(kind, join(home, name), DISK_BYTES))
        }
      })
      client = fleet.client()
      volume = await client.volumes.create(LEDGER_GEOMETRY)
      ledger = new Ledger(random.u32())
      writer = new LedgerWriter(ledger, fleet.registryPath, volume, { clients: 8, pauseMs: 1 })
      await writer.opened()
      await writer.progress(200)
      follower = new LedgerFollower(client, volume, ledger)
    })
    after(async () => {
      for (const filling of fillings.values()) clearInterval(filling)
      await follower?.stop()
      for (const nodeProcess of fleet?.processes ?? []) await nodeProcess.retire()
      for (const disk of disks.values()) disk.unmount()
      await fleet?.stop()
    })

    /** The status of a node; undefined if it did not respond in time, because the machine may be busy. */
    const status = async (name: string): Promise<NodeStatus | undefined> => {
      const address = fleet.addressOf(name)
      return client.dependencies.client.call(address, 'status', {}).then(
        ({ value }) => value,
        () => undefined,
      )
    }

    /** Fills the disk with other files, and also the space that the node frees later. */
    function fillUp(name: string): void {
      const disk = disks.get(name)
      assert(disk !== undefined)
      fillings.set(
        name,
        setInterval(() => disk.fill(leaveBytes), FILL_EVERY_MS),
      )
    }

    const full = (name: string): Promise<true> =>
      until(`node ${name} reports a full disk`, async () => (await status(name))?.state === 'full')

    function makeRoom(name: string): void {
      clearInterval(fillings.get(name))
      fillings.delete(name)
      disks.get(name)?.removeBallast()
    }

    it('writes continue while the disks of one zone are full', async () => {
      for (const name of ['a1', 'a2']) fillUp(name)
      await Promise.all(['a1', 'a2'].map(full))
      await writer.progress(400)
      for (const name of ['b1', 'c1']) assert.notEqual((await status(name))?.state, 'full')
    })

    it('a node with a full disk can restart, and still reports it', async () => {
      const nodeProcess = fleet.processOf('a1')
      await nodeProcess.kill()
      await nodeProcess.start()
      await full('a1')
      await writer.progress(100)
    })

    it('writes wait while the disks of four nodes are full', async () => {
      // Writes stop with the first of the two. The other one may still have space in its allocated files.
      for (const name of ['b1', 'b2']) fillUp(name)
      await Promise.any(['b1', 'b2'].map(full))
      await writer.untilBlocked()
    })

    it('writes continue when space is free', async () => {
      for (const name of ['b1', 'b2']) makeRoom(name)
      await writer.progress(400)
      for (const name of ['a1', 'a2']) makeRoom(name)
      await until('no node is full', async () => {
        const all = await Promise.all([...disks.keys()].map(status))
        return all.every((said) => said?.state === 'ready')
      })
      await writer.progress(100)
    })

    it('nothing was lost or torn, on any copy', async () => {
      await follower.stop()
      await writer.stop()
      assert.deepEqual(follower.problems, [])
      await checkLedger(client, volume, ledger, random)
      for (const { stderr: complaints } of fleet.processes) assert.equal(complaints, '')
    })
  })
}
