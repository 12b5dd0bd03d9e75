import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import * as client from '@aws-sdk/client-rds-data'
import { until } from '../../../../test/support/harness/waiting.ts'
import { childrenOf, isAlive, titleOf } from '../../../system/process/processes.ts'
import { operationShapes } from '../../query/shapes.ts'
import { CallAdmission, ScanQueue } from './call-admission.ts'
import { bindSets, type NamedParameters } from './call-input.ts'
import { DataApiProcess } from './data-api-process.ts'
import { REQUEST_VALUES_MAX, type ResponseLimits } from './limits.ts'
import type { Grant } from './messages.ts'

const GRANT: Grant = {
  ...{ account: 'a', owner: 'o', engine: 'aurora-postgresql' },
  ...{ login: { user: 'u', password: 'p' }, server: null },
}
/** The process refuses this transaction id after it has asked for a grant. */
const COMMIT = Buffer.from(JSON.stringify({ resourceArn: 'r', secretArn: 's', transactionId: 't' }))

function start(t: TestContext, limits: ResponseLimits) {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-data-api-'))
  const stop = new AbortController()
  t.after(() => {
    stop.abort()
    rmSync(folder, { recursive: true })
  })
  const api = new DataApiProcess(
    { logFile: join(folder, 'log'), stopped: stop.signal },
    operationShapes(client),
    limits,
  )
  const commit = (grant: () => Promise<Grant>): Promise<string> =>
    api
      .run({
        ...{ operation: 'CommitTransaction', input: { texts: {}, body: COMMIT }, account: 'a', values: 4 },
        ...{ cancelled: new AbortController().signal, grant },
      })
      .then(String, ({ code }) => code)
  const responds = () =>
    until('a response', async () => (await commit(async () => GRANT)) === 'InvalidParameterValue', 60_000)
  const pids = () => childrenOf(process.pid).filter((pid) => isAlive(pid) && titleOf(pid).includes(folder))
  return { commit, responds, pids }
}

describe('the process of the Data API', () => {
  it('outlives a call that gets no response in time', async (t) => {
    const { commit, responds, pids } = start(t, { responseMs: 500, pingMs: 120_000 })
    await responds()
    const before = pids()
    assert.equal(await commit(() => new Promise(() => {})), 'ServiceUnavailableError')
    await responds()
    assert.deepEqual([before.length, pids()], [1, before])
  })

  it('is replaced when it responds to nothing', async (t) => {
    const limits = { responseMs: 500, pingMs: 120_000 }
    const { commit, responds, pids } = start(t, limits)
    await responds()
    const [pid] = pids()
    assert(pid !== undefined)
    // Not before, as a start may take longer.
    limits.pingMs = 100
    process.kill(pid, 'SIGSTOP')
    assert.equal(await commit(async () => GRANT), 'ServiceUnavailableError')
    limits.pingMs = 120_000
    await until('it has ended', () => !isAlive(pid))
    await responds()
  })
})

describe('the admission of calls', () => {
  it("lets one account's largest requests wait, but not its small ones or another account's", async () => {
    const admission = new CallAdmission()
    const admit = (account: string, waitMs?: number) => admission.admit(account, 4 << 20, REQUEST_VALUES_MAX, waitMs)
    const [first] = await Promise.all([admit('a'), admit('a'), admit('a')])
    // The signal of a timeout does not keep the process running.
    using _ = setInterval(() => {}, 1000)
    await assert.rejects(admit('a', 1), { code: 'ServiceUnavailableError' })
    const waiting = admit('a')
    await admit('b')
    await admission.admit('a', 1000, 10)
    first()
    await waiting
  })
})

describe('the scans of large requests', () => {
  it('let other work run between them', async () => {
    const [queue, order] = [new ScanQueue(), [] as string[]]
    const scan = (): void => {
      order.push('scan')
      setImmediate(() => order.push('other'))
    }
    await Promise.all([queue.run(1 << 20, scan), queue.run(1 << 20, scan)])
    assert.deepEqual(order, ['scan', 'other', 'scan'])
  })
})

describe('binding parameter sets', () => {
  const names: string[] = Array(20_000).fill('a')
  const setOf = (value: string): NamedParameters => new Map([['a', { type: 'string', value }]])

  it('takes no memory for placeholders times sets', () => {
    const [first] = bindSets(names, Array(100_000).fill(setOf('x')))
    assert.equal(first?.length, names.length)
  })

  it('checks all sets before the first one runs', () => {
    assert.throws(() => bindSets(names, [setOf('x'), new Map()]), /Cannot find parameter: a/)
    assert.throws(() => bindSets(names, [setOf('x'), setOf('x'.repeat(1000))]), /at most 16777216 bytes/)
  })
})
