import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { it } from 'node:test'
import { processorMsOf } from './processor-time.ts'

const BURN_MS = 300
/** Processor time, whatever else the machine does. */
const BURN = `while (process.cpuUsage().user < ${BURN_MS * 1000});`

it('processor time includes running and ended children, and their children', async () => {
  const before = processorMsOf(process.pid)
  spawnSync(process.execPath, ['-e', BURN])
  const ended = processorMsOf(process.pid)
  assert.ok(ended - before >= BURN_MS * 0.9, `${ended - before} ms`)
  const inside = `const { spawnSync } = require('node:child_process')
    spawnSync(process.execPath, ['-e', ${JSON.stringify(BURN)}]); console.log('burnt'); setInterval(() => {}, 1000)`
  const parent = spawn(process.execPath, ['-e', inside], { stdio: ['ignore', 'pipe', 'inherit'] })
  try {
    await once(parent.stdout, 'data')
    const running = processorMsOf(process.pid)
    assert.ok(running - ended >= BURN_MS * 0.9, `${running - ended} ms`)
    assert.ok(processorMsOf(parent.pid ?? 0) >= BURN_MS * 0.9)
  } finally {
    parent.kill('SIGKILL')
  }
})
