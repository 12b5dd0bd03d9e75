import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it, mock } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { until } from '../../test/support/harness/waiting.ts'
import { SpareInstance } from './spare-instance.ts'

/** Says that it is ready, and ends with its channel. */
const READY = `process.send({ is: 'ready' }, () => console.log(process.pid)); process.on('disconnect', () => process.exit())`

const ORDER = { settings: 'settings.json', secrets: '{}', log: 'log' }

describe('the spare instance', () => {
  let folder: string
  let spare: SpareInstance
  let isStarting = false
  const logs = () => join(folder, 'logs')
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-spare-'))
    spare = new SpareInstance([process.execPath, '-e', READY], join(logs(), 'spare.log'), () => isStarting)
  })
  afterEach(async () => {
    mock.timers.reset()
    await spare.end()
    rmSync(folder, { recursive: true })
  })

  /** Waits for a spare, which prints its process id when it is ready. */
  const ready = (count = 1) =>
    until(`number ${count} is ready`, () => {
      const pids = readFileSync(join(logs(), 'spare.log'), { encoding: 'utf8', flag: 'a+' }).trim().split('\n')
      return pids.length === count && pids.at(-1) !== '' && Number(pids.at(-1))
    })

  /** Checks that there is no spare after 2 s of virtual time, and that there is one 2 s after a change. */
  async function startsOnlyAfter(change: () => void): Promise<void> {
    mock.timers.enable({ apis: ['setTimeout'] })
    spare.prepare()
    mock.timers.tick(2000)
    assert.equal(await spare.take(ORDER), undefined)
    change()
    mock.timers.tick(2000)
    mock.timers.reset()
    const pid = await ready()
    const child = await spare.take(ORDER)
    child?.kill('SIGKILL')
    assert.equal(child?.pid, pid)
  }

  it('is started later when it cannot be started now', () => startsOnlyAfter(() => mkdirSync(logs())))

  it('is started when the last started instance is available', () => {
    mkdirSync(logs())
    isStarting = true
    return startsOnlyAfter(() => {
      isStarting = false
    })
  })

  it('is replaced when it is killed while it waits', async () => {
    mkdirSync(logs())
    spare.startNow()
    const first = await ready(1)
    // Its message is in the channel, which is polled between two turns of the event loop.
    await nextTurn().then(() => nextTurn())
    process.kill(first, 'SIGKILL')
    const second = await ready(2)
    const child = await spare.take(ORDER)
    child?.kill('SIGKILL')
    assert.equal(child?.pid, second)
  })
})
