/** Calls that can take over or destroy a volume need a proof with a key from the registry. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Calls, SignedCall } from '../../../src/protocol/calls.ts'
import { blockNumber, groupIndex, type VolumeId } from '../../../src/protocol/lsn.ts'
import { signCall } from '../../../src/storage/node/call-signature.ts'
import { readGroup, readVolume } from '../../../src/volume/records/registry-cells.ts'
import { volumeState } from '../../../src/volume/records/volume-record.ts'
import { volumeKey } from '../../../src/volume/registry/registry.ts'
import { LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

const BLOCK = blockNumber(3)
const BYTES = new Uint8Array(SMALL.blockBytes).fill(7)

async function writtenVolume(fleet: LocalFleet): Promise<VolumeId> {
  const { volumes } = fleet.client()
  const id = await volumes.create(SMALL)
  const writer = await volumes.open(id)
  await writer.write([{ block: BLOCK, bytes: BYTES }])
  await writer.sync()
  return id
}

/** Every signed call, with arguments that would do harm. */
async function harmfulCalls(fleet: LocalFleet, volume: VolumeId, address: string) {
  const { record, version } = await readVolume(fleet.registry, volume)
  const { record: config } = await readGroup(fleet.registry, record.placement, groupIndex(0))
  const state = { ...volumeState(record, version), epoch: record.epoch + 1, grantVersion: version + 1 }
  const incarnation = config.members.find((member) => member.address === address)?.incarnation ?? ''
  const others = config.members.filter((member) => member.address !== address)
  const calls: { readonly [M in SignedCall]: Calls[M]['argument'] } = {
    fence: { volume, epoch: record.epoch + 100 },
    seal: { state: { ...state, truncations: [{ epoch: state.epoch, from: record.base, to: record.base }] } },
    configure: {
      state,
      config: { ...config, epoch: 99, members: others, sets: [others.map((_, i) => i)] },
      incarnation,
      create: false,
      below: null,
    },
    grant: { volume, cutoff: state.cutoff, pins: [], grantVersion: version + 100 },
    drop: { volume },
  }
  return Object.entries(calls) as [SignedCall, Calls[SignedCall]['argument']][]
}

describe('signed calls to nodes', () => {
  it('are refused without a proof, and then change nothing', async () => {
    using fleet = await LocalFleet.start()
    const id = await writtenVolume(fleet)
    const other = await writtenVolume(fleet)
    const { orderKey = '' } = (await readVolume(fleet.registry, other)).record
    const { dependencies: context, volumes } = fleet.client()
    for (const address of fleet.nodes.keys()) {
      for (const [method, argument] of await harmfulCalls(fleet, id, address)) {
        const proofs = [
          undefined,
          '',
          signCall('guessed', method, argument),
          signCall(`${orderKey}x`, method, argument),
        ]
        for (const proof of proofs)
          await assert.rejects(
            context.client.call(address, method, argument, 1000, proof),
            { code: 'Forbidden' },
            method,
          )
      }
    }
    const writer = await volumes.open(id)
    assert.deepEqual(await writer.read(BLOCK), BYTES)
  })

  it('need a proof for exactly this call and its arguments', async () => {
    using fleet = await LocalFleet.start()
    const id = await writtenVolume(fleet)
    const { orderKey = '' } = (await readVolume(fleet.registry, id)).record
    const { client } = fleet.client().dependencies
    const proof = signCall(orderKey, 'fence', { volume: id, epoch: 1 })
    await assert.rejects(client.call('a1', 'fence', { volume: id, epoch: 9 }, 1000, proof), { code: 'Forbidden' })
    await assert.rejects(client.call('a1', 'drop', { volume: id }, 1000, proof), { code: 'Forbidden' })
  })

  it('need no proof for a volume of an older version, until it is opened again', async () => {
    using fleet = await LocalFleet.start()
    const first = fleet.client()
    // Like an older version, which stores no keys.
    Object.assign(first.dependencies, { newKey: undefined })
    const id = await first.volumes.create(SMALL)
    const writer = await first.volumes.open(id)
    await writer.write([{ block: BLOCK, bytes: BYTES }])
    await writer.sync()
    assert(!(await fleet.registry.get(volumeKey(id)))?.value.includes('orderKey'))
    const { volumes, dependencies: context } = fleet.client()
    assert.deepEqual(await (await volumes.open(id)).read(BLOCK), BYTES)
    for (const address of fleet.nodes.keys())
      await assert.rejects(context.client.call(address, 'drop', { volume: id }), { code: 'Forbidden' })
    await volumes.delete(id)
  })
})
