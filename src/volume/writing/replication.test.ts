import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ScriptedTransport } from '../../../test/support/fakes/scripted-transport.ts'
import { stateOf } from '../../../test/support/storage/segment-table-on.ts'
import { memberOf, sixMembers } from '../../../test/support/storage/six-member-group.ts'
import { Durability } from '../../protocol/durability.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { beginChange } from '../../protocol/group.ts'
import { groupIndex, lsn, nodeId, ZERO_LSN } from '../../protocol/lsn.ts'
import type { Ack } from '../../protocol/message.ts'
import { NodeClient } from '../nodes/node-client.ts'
import { BlockReader } from '../reading/block-reader.ts'
import { MiniTransaction } from './mini-transaction.ts'
import { Replication } from './replication.ts'
import type { WriterControl } from './writer-dependencies.ts'
import { DEFAULT_WRITER_OPTIONS } from './writer-options.ts'

const unexpected = () => Promise.reject(new Error('unexpected request'))

/** The replication of a writer with epoch 2, of one group with a record that ends at 100. */
function setUp(control: Partial<WriterControl> = {}, options = DEFAULT_WRITER_OPTIONS) {
  const transport = new ScriptedTransport()
  const time = { nowMs: 0 }
  const client = new NodeClient(transport, { now: () => time.nowMs, wallClock: () => 0 })
  const state = stateOf(7, { epoch: 2 })
  const durability = new Durability(ZERO_LSN, new Map())
  const events = { durable: 0, fenced: 0 }
  const dependencies = {
    client,
    blockReader: new BlockReader(client),
    control: {
      addGroup: unexpected,
      groupConfig: unexpected,
      seal: unexpected,
      configure: unexpected,
      readInherited: unexpected,
      ...control,
    },
    defer: () => {},
    pause: () => Promise.resolve(),
  }
  const replication = new Replication(state, dependencies, durability, options, {
    durablePointMoved: () => events.durable++,
    fenced: () => events.fenced++,
  })
  replication.addGroup(sixMembers(), ZERO_LSN)
  durability.addRange(groupIndex(0), lsn(100), true)
  const ack = (address: string, volumeEpoch: number, scl = 100): void => {
    const answer: Ack = {
      volume: state.volume,
      group: groupIndex(0),
      volumeEpoch,
      membershipEpoch: 1,
      scl: lsn(scl),
      status: 'Ok',
      applyDelayMs: 0,
    }
    replication.handleAck(address, answer)
  }
  return { time, transport, replication, durability, events, ack }
}

describe('an acknowledgement', () => {
  it('counts only in its own epoch, because log of an older epoch may be annulled', () => {
    const { durability, events, ack } = setUp()
    for (const address of 'abcdef') ack(address, 1)
    assert.deepEqual([durability.vdl, events.durable], [0, 0])
    for (const address of 'abc') ack(address, 2)
    assert.equal(durability.vdl, 0)
    ack('d', 2)
    assert.deepEqual([durability.vdl, events], [100, { durable: 1, fenced: 0 }])
  })

  it('of a higher epoch stops the writer', () => {
    const { durability, events, ack } = setUp()
    for (const address of 'abcd') ack(address, 3)
    assert.ok(events.fenced > 0)
    assert.equal(durability.vdl, 0)
  })

  it('with a lower SCL makes the writer ask the registry whether the volume was deleted', async () => {
    let asked = 0
    const groupConfig = async () => {
      asked++
      throw new VolumeError('NotFound', 'it was deleted')
    }
    const { events, ack } = setUp({ groupConfig })
    for (const address of 'abcdef') ack(address, 2)
    await new Promise(setImmediate)
    assert.deepEqual([asked, events.fenced], [0, 0])
    ack('a', 2, 0)
    await new Promise(setImmediate)
    assert.deepEqual([asked, events.fenced], [1, 1])
  })
})

describe('a frame that a sync waits for', () => {
  function sending(holdsBackSurplus: boolean, frameBytes = DEFAULT_WRITER_OPTIONS.frameBytes) {
    const { time, transport, replication, ack } = setUp({}, { ...DEFAULT_WRITER_OPTIONS, holdsBackSurplus, frameBytes })
    const group = replication.groups.get(groupIndex(0))!
    /** The receivers of the messages that `action` causes. */
    const sentBy = (action: () => void): string => {
      transport.take()
      action()
      return transport.take().reduce((all, { address }) => all + address, '')
    }
    const write = () =>
      sentBy(() => {
        const transaction = new MiniTransaction(16, 1024)
        transaction.control(group, 1)
        transaction.seal(group.lastLsn, group.lastLsn, 2, () => replication.markUnsent(group))
        replication.flush()
      })
    const acknowledge = (addresses: string) =>
      sentBy(() => {
        for (const address of addresses) ack(address, 2, group.lastLsn)
      })
    const tick = (afterMs = 10) => {
      time.nowMs += afterMs
      return sentBy(() => replication.tick(time.nowMs))
    }
    return { group, write, acknowledge, tick }
  }

  it('goes to all members at once on several hosts', () => {
    assert.equal(sending(false).write(), 'abcdef')
  })

  it('goes to two zones at once, and to the third in one message when frames pause', () => {
    const { write, acknowledge, tick } = sending(true)
    assert.deepEqual([write(), acknowledge('abcd'), write(), acknowledge('abcd')], ['abcd', '', 'abcd', ''])
    assert.equal(tick(), 'ef')
  })

  it('goes to members that are behind in turns, if it needs a message of its own', () => {
    const { write, acknowledge, tick } = sending(true, 1)
    assert.deepEqual([write(), acknowledge('abcd'), write(), tick()], ['abcd', '', 'abcd', 'efef'])
  })

  it('goes to the third zone every 25 ms while frames stream, before its members are probed', () => {
    const { write, acknowledge, tick } = sending(true)
    const sent: string[] = []
    for (let ms = 1; ms <= 100; ms++) {
      assert.deepEqual([write(), acknowledge('abcd')], ['abcd', ''])
      const addresses = tick(1)
      if (addresses !== '') sent.push(`${addresses} at ${ms}`)
      acknowledge(addresses)
    }
    assert.deepEqual(sent.slice(0, 3), ['ef at 25', 'ef at 50', 'ef at 75'])
  })

  it('does not wait twice for a member that is silent', () => {
    const { write, acknowledge, tick } = sending(true)
    assert.deepEqual([write(), acknowledge('bcd'), tick(), acknowledge('ef')], ['abcd', '', 'ef', ''])
    assert.deepEqual([write(), acknowledge('bcde'), tick()], ['bcde', '', 'af'])
  })

  it('goes to all members while no write quorum has the previous one', () => {
    const { write, acknowledge } = sending(true)
    assert.deepEqual([write(), acknowledge('abc'), write()], ['abcd', '', 'abcdef'])
  })

  it('goes to all members during a membership change', () => {
    const { group, write } = sending(true)
    group.adopt(beginChange(sixMembers(), new Map([[nodeId('a'), memberOf('g', 0, 'full')]])), 0)
    assert.equal(write(), 'abcdefg')
  })
})
