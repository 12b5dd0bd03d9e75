import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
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
    await spare.end()
    rmSync(folder, { recursive: true })
  })

  it('is started later when it cannot be started now', async () => {
    spare.prepare()
    await pause(2000)
    assert.equal(await spare.take(ORDER), undefined)
    mkdirSync(logs())
    const child = await until('a spare is ready', () => spare.take(ORDER))
    child.kill('SIGKILL')
  })

  it('is started when the last started instance is available', async () => {
    mkdirSync(logs())
    isStarting = true
    spare.prepare()
    await pause(2000)
    assert.equal(await spare.take(ORDER), undefined)
    isStarting = false
    const child = await until('a spare is ready', () => spare.take(ORDER))
    child.kill('SIGKILL')
  })

  it('is replaced when it is killed while it waits', async () => {
    mkdirSync(logs())
    spare.prepare()
    // It prints its process id when it is ready.
    const waiting = (count: number) =>
      until(`number ${count} is ready`, () => {
        const pids = readFileSync(join(logs(), 'spare.log'), { encoding: 'utf8', flag: 'a+' }).trim().split('\n')
        return pids.length === count && pids.at(-1) !== '' && Number(pids.at(-1))
      })
    const first = await waiting(1)
    // Its message is read in the next turn of the event loop.
    await pause(10)
    process.kill(first, 'SIGKILL')
    const second = await waiting(2)
    const child = await until('the spare instance is used', () => spare.take(ORDER))
    assert.equal(child.pid, second)
    child.kill('SIGKILL')
  })
})
