import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { Echo, type EchoState } from '../../../test/support/storage/echo-node.ts'
import { ECHO_MODULE } from '../../../test/support/storage/echo-thread.ts'
import { nodeId } from '../../protocol/lsn.ts'
import { MessageType } from '../../protocol/message.ts'
import { FaultBoard } from '../../storage/zone/node-faults.ts'
import { startNodeThread } from '../../storage/zone/worker-thread.ts'
import { SocketTransport } from './real-socket-transport.ts'

/** Echo nodes in threads of the given sizes, and a transport that is connected to all. ECHO has the number of APPEND. */
async function connect(test: TestContext, ...sizes: number[]) {
  const root = mkdtempSync(join(tmpdir(), 'borealis-shared-'))
  const boards: FaultBoard[] = []
  const start = async (name: string, ports: readonly number[]) => {
    const nodes = ports.map((port, i) => {
      const board = new FaultBoard()
      boards.push(board)
      return { node: nodeId(`${name}${i}`), folder: join(root, `${name}${i}`), port, board }
    })
    const thread = await startNodeThread({ zone: name, nodes, host: '127.0.0.1', module: ECHO_MODULE })
    threads.push(thread)
    return thread
  }
  const threads: Awaited<ReturnType<typeof startNodeThread>>[] = []
  const transport = new SocketTransport()
  test.after(async () => {
    transport.close()
    for (const thread of threads) await thread.stop()
    rmSync(root, { recursive: true })
  })
  for (const [i, size] of sizes.entries()) await start(`z${i}n`, new Array<number>(size).fill(0))
  const addresses = threads.flatMap(({ nodes }) => nodes.map(({ address }) => address))
  const echoes = new Map(addresses.map((address) => [address, [] as Buffer[]]))
  const states = new Map<string, EchoState>()
  const down = new Set<string>()
  transport.onDown((address) => down.add(address))
  transport.onUp((address) => down.delete(address))
  transport.onMessage((address, type, body) => {
    if (type === Echo.STATE) states.set(address, JSON.parse(Buffer.from(body).toString()))
    else echoes.get(address)?.push(Buffer.from(body))
  })
  /** The answer follows the node's seat on its connection. */
  const stateOf = async (address: string): Promise<EchoState> => {
    states.delete(address)
    transport.send(address, [Uint8Array.of(Echo.STATE)])
    await until('the state', () => states.has(address))
    return states.get(address) as EchoState
  }
  for (const address of addresses) await stateOf(address)
  const echo = (address: string, bytes: Uint8Array | string) =>
    assert(transport.send(address, [Uint8Array.of(Echo.ECHO), Buffer.from(bytes)]))
  const heard = async (address: string, count: number): Promise<Buffer[]> => {
    await until(`${count} echoes of ${address}`, () => (echoes.get(address)?.length ?? 0) >= count)
    return echoes.get(address)?.splice(0) ?? []
  }
  return { transport, threads, boards, addresses, down, start, stateOf, echo, heard }
}

describe('nodes of one thread', () => {
  it('get a frame with one message', async (test) => {
    const { transport, addresses, echo, heard } = await connect(test, 2)
    const frame = randomBytes(1000)
    for (const address of addresses) echo(address, frame)
    for (const address of addresses) assert.equal(transport.bufferedBytes(address), 4 + 2 + 1 + frame.length)
    for (const address of addresses) assert.deepEqual(await heard(address, 1), [frame])
  })

  it('each get exactly their own frames, in order, and answer under their own address', async (test) => {
    // The ninth node of a thread has no seat.
    const { addresses, echo, heard } = await connect(test, 2, 9, 1)
    const expected = new Map(addresses.map((address) => [address, [] as Buffer[]]))
    for (let round = 0; round < 120; round++) {
      // Few different contents, so that equal frames also follow each other.
      const frame = Buffer.alloc([10, 10, 16_370 + (round % 16), 40_000][round % 4] as number, round >> 3)
      for (const [i, address] of addresses.entries()) {
        if ((round * 7 + i * (1 + (round % 5))) % 3 === 0) continue
        echo(address, frame)
        expected.get(address)?.push(frame)
      }
      if (round % 9 === 0) await new Promise(setImmediate)
    }
    for (const [address, frames] of expected) assert.deepEqual(await heard(address, frames.length), frames)
  })

  for (const cut of [0, 1])
    it(`continue alone while node ${cut} is cut off`, async (test) => {
      const { addresses, boards, stateOf, echo, heard } = await connect(test, 2)
      const [away, other] = [addresses[cut], addresses[1 - cut]] as [string, string]
      boards[cut]?.set({ kind: 'cut', untilMs: Date.now() + 60_000 })
      await stateOf(other)
      for (const address of addresses) echo(address, 'during')
      assert.deepEqual((await heard(other, 1)).map(String), ['during'])
      boards[cut]?.heal()
      for (const address of addresses) echo(address, 'after')
      assert.deepEqual((await heard(away, 1)).map(String), ['after'])
    })

  it('are reached separately once they have moved to threads of their own', async (test) => {
    const { threads, addresses, down, start, stateOf, echo, heard } = await connect(test, 2)
    await threads[0]?.stop()
    await until('both connections to end', () => down.size === 2)
    for (const [i, address] of addresses.entries()) await start(`moved${i}n`, [Number(address.split(':')[1])])
    await until('both connections', () => down.size === 0)
    for (const address of addresses) await stateOf(address)
    for (const address of addresses) echo(address, 'moved')
    for (const address of addresses) assert.deepEqual((await heard(address, 1)).map(String), ['moved'])
  })

  it('continue after a shared message without content', async (test) => {
    const { transport, addresses, stateOf } = await connect(test, 2)
    const [carrier] = addresses as [string]
    transport.send(carrier, [Uint8Array.of(MessageType.SHARED, 3)])
    assert.deepEqual((await stateOf(carrier)).closed, [])
  })

  it('all learn that a shared connection was closed for an empty message', async (test) => {
    const { transport, addresses, down, stateOf } = await connect(test, 2)
    const [carrier, other] = addresses as [string, string]
    transport.send(carrier, [])
    await until('the connection to end', () => down.has(carrier))
    assert.equal((await stateOf(other)).closed.length, 1)
  })
})
