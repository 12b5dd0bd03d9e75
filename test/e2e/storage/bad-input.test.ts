// e2e: always
/** Sends invalid input to nodes. They must return an error or close the connection, keep running, and change nothing. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { encodeCall, encodeResult } from '../../../src/protocol/call-message.ts'
import { preamble } from '../../../src/protocol/framing.ts'
import type { GroupConfig } from '../../../src/protocol/group.ts'
import { blockNumber, groupIndex, lsn, volumeId } from '../../../src/protocol/lsn.ts'
import { encodeRead, MessageType } from '../../../src/protocol/message.ts'
import { readGroup } from '../../../src/volume/records/registry-cells.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { printedSeed } from '../../support/harness/waiting.ts'
import { LedgerWriter } from '../../support/storage/ledger.ts'
import { checkCopies, checkLedger } from '../../support/storage/ledger-check.ts'
import { LEDGER_GEOMETRY, type LedgerImage, writtenBy } from '../../support/storage/ledger-image.ts'
import { startLedgerVolume } from '../../support/storage/ledger-volume.ts'
import { RawConnection } from './raw-connection.ts'

const GARBAGE_FRAMES = 200
/** More than the number of calls that a node makes to its peers during this test. */
const ANSWERED_MAX = 5000
const U32_MAX = 0xffff_ffff

describe('a node that receives invalid input', async () => {
  const random = new Random(printedSeed('bad input'))
  const { fleet, client, volume, ledger } = await startLedgerVolume(random, 'zones')
  let image: LedgerImage
  let holder: VolumeWriter
  let config: GroupConfig
  let pids: readonly number[]

  before(async () => {
    const writer = new LedgerWriter(ledger, fleet.registryPath, volume)
    await writer.opened()
    await writer.progress(200)
    await writer.stop()
    holder = await client.volumes.open(volume)
    image = ledger.image()
    ledger.advance(image, writtenBy(await holder.read(blockNumber(0))).number)
    const record = await client.volumes.get(volume)
    config = (await readGroup(client.dependencies.registry, record.placement, groupIndex(0))).record
    pids = fleet.processes.map(({ pid }) => pid)
  })
  after(() => fleet.stop())

  afterEach(async () => {
    assert.deepEqual(
      fleet.processes.map((nodeProcess) => nodeProcess.isUp && nodeProcess.pid),
      pids,
      'a node has ended',
    )
    // All full copies must be unchanged.
    await checkCopies(client, volume, image, holder.vdl)
  })

  const full = (): string => {
    const member = config.members.find(({ kind }) => kind === 'full')
    assert(member !== undefined)
    return member.address
  }
  const anyNode = (): string => random.pick(config.members).address

  async function withConnection<T>(use: (connection: RawConnection) => Promise<T>, hello?: Uint8Array): Promise<T> {
    const connection = await RawConnection.open(full(), hello)
    try {
      return await use(connection)
    } finally {
      connection.close()
    }
  }

  const isClosed = async (connection: RawConnection): Promise<void> => {
    assert.equal(await connection.next(), undefined)
    assert(connection.closed)
  }

  it('closes connections with a wrong preamble', async () => {
    const other = preamble(99)
    for (const hello of [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      other,
      new Uint8Array(8),
      random.fill(new Uint8Array(64)),
    ])
      await withConnection(isClosed, hello)
  })

  it('closes connections with empty or too large messages', async () => {
    for (const length of [0, (64 << 20) + 1, U32_MAX]) {
      await withConnection(async (connection) => {
        const head = new Uint8Array(4)
        new DataView(head.buffer).setUint32(0, length, true)
        connection.write(head)
        await isClosed(connection)
      })
    }
  })

  it('allocates no memory for a message that is announced but not sent', async () => {
    const connections = await Promise.all(Array.from({ length: 50 }, () => RawConnection.open(full())))
    const head = new Uint8Array(5)
    new DataView(head.buffer).setUint32(0, 64 << 20, true)
    for (const connection of connections) connection.write(head)
    assert.notEqual(await withConnection((connection) => connection.call('status', {})), undefined)
    for (const connection of connections) connection.close()
  })

  it('continues after random messages of every type', async () => {
    for (let i = 0; i < GARBAGE_FRAMES; i++) {
      const connection = await RawConnection.open(anyNode())
      for (let frames = random.between(1, 8); frames > 0; frames--) {
        const type = random.pick([...Object.values(MessageType), random.below(256)])
        connection.send(Uint8Array.of(type), random.fill(new Uint8Array(random.magnitude(1, 4096))))
      }
      assert.notEqual(await connection.call('status', {}).catch(() => 'another message'), undefined)
      connection.close()
    }
  })

  it('continues after valid messages with changed bytes', async () => {
    const calls = Object.entries(goodCalls()).map(([method, argument]) => encodeCall(7, method, argument))
    const originals = [...calls, [goodRead()], [goodAppend()], encodeResult(1, { report: null }), encodeResult(2, null)]
    for (let i = 0; i < GARBAGE_FRAMES; i++) {
      const message = Buffer.concat(random.pick(originals))
      for (let flips = random.between(1, 3); flips > 0; flips--) {
        message[random.between(1, message.length - 1)] = random.below(256)
      }
      const connection = await RawConnection.open(anyNode())
      connection.send(message)
      assert.notEqual(await connection.call('status', {}).catch(() => 'another message'), undefined)
      connection.close()
    }
  })

  it('continues after answers to requests that it did not send to this connection', async () => {
    const others = fleet.processes.filter(
      (nodeProcess) => !nodeProcess.names.some((name) => fleet.addressOf(name) === full()),
    )
    try {
      // While the peers are frozen, the node's calls to them wait for answers.
      for (const nodeProcess of others) nodeProcess.freeze()
      for (const value of [null, 0, {}, [], { report: null }, { report: {} }, { report: {}, vdl: -1, logFrom: 'x' }]) {
        await withConnection(async (connection) => {
          // Answers all possible request numbers, which start at 1.
          for (let request = 0; request < ANSWERED_MAX; request++) connection.send(...encodeResult(request, value))
          assert.notEqual(await connection.call('status', {}), undefined)
        })
      }
    } finally {
      for (const nodeProcess of others) nodeProcess.thaw()
    }
  })

  /** Valid calls that change nothing. Calls that would change something have an old epoch and are refused. */
  const goodCalls = (): Record<string, unknown> => ({
    head: { volume },
    status: {},
    summaries: { volume, group: 0, above: 0 },
    pull: { volume, group: 0, volumeEpoch: 1, membershipEpoch: 1, from: 0, bytesMax: 1000 },
    layers: { volume, group: 0, volumeEpoch: 1, membershipEpoch: 1, atLeast: 0 },
    layerBytes: { volume, group: 0, layer: 1, offset: 0, length: 100 },
    lsnAt: { volume, wallClockMs: 1 },
    digest: { volume, group: 0, readPoint: 1, block: 0, count: 10 },
  })

  const goodRead = (): Uint8Array =>
    encodeRead({
      request: 1,
      volume,
      group: groupIndex(0),
      block: 1,
      count: 1,
      volumeEpoch: 0,
      membershipEpoch: config.epoch,
      readPoint: holder.vdl,
      minScl: null,
    })

  /** An APPEND without records, with an old epoch. */
  const goodAppend = (): Uint8Array => {
    const message = new Uint8Array(33)
    const view = new DataView(message.buffer)
    message[0] = MessageType.APPEND
    view.setUint32(1, volume, true)
    view.setUint32(9, 1, true)
    view.setUint32(13, config.epoch, true)
    return message
  }

  it('returns BadRequest for unknown calls and wrong types of arguments', async () => {
    await withConnection(async (connection) => {
      for (const method of ['', 'nothing', 'constructor', '__proto__', 'toString']) {
        assert.equal(await connection.call(method, {}), 'BadRequest', method)
      }
      for (const [method, good] of Object.entries(goodCalls())) {
        for (const argument of [null, 1, 'x', [], undefined]) {
          if (method === 'status' && typeof argument === 'object' && argument !== null) continue
          assert.equal(await connection.call(method, argument), 'BadRequest', `${method} of ${argument}`)
        }
        for (const name of Object.keys(good as object)) {
          for (const value of [undefined, null, -1, 0.5, 1e300, 'x', [], {}]) {
            const said = await connection.call(method, { ...(good as object), [name]: value })
            assert.equal(said, 'BadRequest', `${method} with ${name} ${JSON.stringify(value)}`)
          }
        }
      }
    })
  })

  it('refuses invalid volume states, memberships and grants', async () => {
    const { incarnation } = config.members.find(({ address }) => address === full()) as { incarnation: string }
    const state = { ...holder.volume, epoch: holder.volume.epoch + 1 }
    const wrong: readonly (readonly [string, unknown])[] = [
      ['seal', { state: {} }],
      ['seal', { state: { volume } }],
      ['seal', { state: { ...state, truncations: null } }],
      ['seal', { state: { ...state, truncations: [{}] } }],
      ['seal', { state: { ...state, epoch: 'x' } }],
      ['seal', { state: { ...state, pins: [null] } }],
      ['seal', { state: { ...state, cutoff: -1 } }],
      ['configure', { state, config: {}, incarnation, create: false, below: null }],
      ['configure', { state, config: { ...config, members: [{}] }, incarnation, create: false, below: null }],
      ['configure', { state, config: { ...config, sets: [[99]] }, incarnation, create: false, below: null }],
      ['configure', { state: {}, config, incarnation, create: false, below: null }],
      ['configure', { state, config, incarnation, create: false, below: 'x' }],
      ['grant', { volume, cutoff: 0, pins: ['x'], grantVersion: 999 }],
      ['grant', { volume, cutoff: 0, pins: [-1], grantVersion: 999 }],
    ]
    await withConnection(async (connection) => {
      for (const [method, argument] of wrong) {
        assert.equal(await connection.call(method, argument), 'BadRequest', `${method} ${JSON.stringify(argument)}`)
      }
    })
  })

  it('returns the right error for each read out of range', async () => {
    const read = { ...goodReadFields(), readPoint: holder.vdl }
    const cases: readonly (readonly [string, Partial<typeof read>])[] = [
      ['BadRequest', { block: LEDGER_GEOMETRY.blocksPerGroup }],
      ['BadRequest', { block: U32_MAX }],
      ['BadRequest', { count: 0 }],
      ['BadRequest', { block: U32_MAX, count: U32_MAX }],
      ['ReadPointAhead', { readPoint: lsn(holder.vdl + 1_000_000), count: 8 }],
      ['UnknownSegment', { group: groupIndex(77) }],
      ['UnknownSegment', { volume: volumeId(volume ^ 1) }],
      ['ReadPointAhead', { readPoint: lsn(holder.vdl + 1_000_000) }],
      ['ReadPointAhead', { readPoint: lsn(Number.MAX_SAFE_INTEGER) }],
      ['StaleMembership', { membershipEpoch: 0 }],
      ['StaleVolumeEpoch', { volumeEpoch: 1 }],
    ]
    // Uses group 0 only, so that the results do not depend on the nodes with full copies.
    await withConnection(async (connection) => {
      for (const [code, change] of cases) {
        connection.send(encodeRead({ ...read, ...change }))
        assert.equal(await connection.page(), code, JSON.stringify(change))
      }
    })
  })

  const goodReadFields = () => ({
    request: 1,
    volume,
    group: groupIndex(0),
    block: 1,
    count: 1,
    volumeEpoch: 0,
    membershipEpoch: config.epoch,
    minScl: null,
  })

  it('refuses records of an old epoch, and invalid records', async () => {
    await withConnection(async (connection) => {
      connection.send(goodAppend())
      const message = await connection.next()
      assert.equal(message?.type, MessageType.ACK)
      // The status codes start with Ok.
      assert.notEqual(message?.body[24], 0)
      const now = goodAppend()
      new DataView(now.buffer).setUint32(9, holder.volume.epoch, true)
      for (const records of [new Uint8Array(1), new Uint8Array(60), random.fill(new Uint8Array(4096))]) {
        connection.send(now, records)
      }
    })
    assert.notEqual(await withConnection((connection) => connection.call('status', {})), undefined)
  })

  it('has lost nothing at the end, and accepts writes', async () => {
    holder.close()
    const writer = new LedgerWriter(ledger, fleet.registryPath, volume)
    await writer.opened()
    await writer.progress(100)
    await writer.stop()
    await checkLedger(client, volume, ledger, random)
    fleet.checkThatNoneStopped()
    holder = await client.volumes.open(volume)
    image = ledger.image()
    ledger.advance(image, writtenBy(await holder.read(blockNumber(0))).number)
  })
})
