import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { describe, it, type TestContext } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import type { HostAgent } from '../interface/host-agent.ts'
import { TRANSFER_PART_BYTES, TRANSFER_RENEWAL_MS } from '../interface/transfer-operations.ts'
import { transferOperations } from './host-transfers.ts'
import { RemoteTransfer } from './remote-transfer.ts'
import { TransferFile } from './transfer-file.ts'

/** Each request arrives twice, as after a connection that has ended before the answer. */
function setUp(context: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-transfer-'))
  context.after(() => rmSync(folder, { recursive: true }))
  const operations = transferOperations((_, id) => TransferFile.of(folder, id))
  const request = async (operation: keyof typeof operations, argument: never) =>
    (await Promise.all([operations[operation](argument), operations[operation](argument)]))[1]
  const agent = { request } as Pick<HostAgent, 'request'>
  const id = randomUUID()
  const begin = async () => {
    const transfer = new RemoteTransfer(agent, 'demo-1', id)
    const end = await transfer.beginWork()
    context.after(end)
    return { transfer, end }
  }
  return { folder, path: join(folder, id), agent, id, begin }
}

describe('the transfer file of another host', () => {
  for (const bytes of [0, 5, TRANSFER_PART_BYTES, 2.5 * TRANSFER_PART_BYTES])
    it(`is written and read completely: ${bytes} bytes`, async (context) => {
      const { path, begin } = setUp(context)
      const { transfer } = await begin()
      const data = randomBytes(bytes)
      const pieces = [data.subarray(0, 3), data.subarray(3, 70_000), data.subarray(70_000)]
      assert.equal(await transfer.write(Readable.from(pieces)), bytes)
      assert.ok(readFileSync(path).equals(data))
      await transfer.read(async (content) => {
        assert.equal(content.bytes, bytes)
        assert.ok(data.subarray(2).equals(await content.read(2, bytes + 10)))
      })
    })

  it('is emptied when its source fails', async (context) => {
    const { path, begin } = setUp(context)
    const { transfer, end } = await begin()
    async function* failing() {
      yield randomBytes(3 * TRANSFER_PART_BYTES)
      await until('a part is stored', () => statSync(path).size > 0)
      throw new Error('the bucket does not answer')
    }
    await assert.rejects(transfer.write(failing()), /the bucket does not answer/)
    end()
    await until('it is empty', () => statSync(path).size === 0)
  })

  it('is refused to a second manager, as the call may have been made', async (context) => {
    const { begin } = setUp(context)
    await begin()
    await assert.rejects(begin(), /restarted during the call/)
  })

  it('is closed when its manager no longer renews it', async (context) => {
    const { agent, id } = setUp(context)
    context.mock.timers.enable({ apis: ['setTimeout'] })
    await agent.request('beginTransfer', { token: 'token', name: 'demo-1', id })
    context.mock.timers.tick(3 * TRANSFER_RENEWAL_MS)
    await assert.rejects(agent.request('renewTransfer', { token: 'token' }), /was interrupted/)
  })

  it('follows no link of the engine, and no path in an id', async (context) => {
    const { folder, path, agent, begin } = setUp(context)
    const other = join(folder, 'other')
    writeFileSync(other, 'secret')
    symlinkSync(other, path)
    const { transfer } = await begin()
    await assert.rejects(transfer.read((content) => content.read(0, 6)))
    await transfer.write(Readable.from([Buffer.from('new')]))
    assert.deepEqual([readFileSync(other, 'utf8'), readFileSync(path, 'utf8')], ['secret', 'new'])
    await assert.rejects(new RemoteTransfer(agent, 'demo-1', '../other').beginWork(), /invalid id/)
  })
})
