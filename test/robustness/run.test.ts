import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'

/** The workload `quick` fails during the fault `bad`. */
const SCENARIO = `
import { setTimeout } from 'node:timers/promises'
import { runScenario } from '${import.meta.resolve('./run.ts')}'
const note = (word) => void process.stderr.write(word + ' ')
const workload = (name, ms) => () => ({
  history: () => name,
  async across(inject) {
    await setTimeout(ms).then(() => note(name))
    const fault = await inject()
    await setTimeout(ms).then(() => note(name))
    if (name === 'quick' && fault.name === 'bad') throw new Error('wrong')
    await fault.heal()
  },
})
runScenario('toy', {
  topology: async () =>
    ({ start: () => note('start'), recovered: () => note('recovered'), logs: () => 'a log', [Symbol.asyncDispose]: async () => note('stop') }),
  workloads: { quick: workload('quick', 0), slow: workload('slow', 200) },
  faults: ['first', 'bad', 'last'].map((name) => ({ name, inject: () => note(name) ?? { name, heal: () => note('healed') } })),
})`

function run(...args: readonly string[]) {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-scenario-'))
  writeFileSync(join(directory.path, 'toy.mjs'), SCENARIO)
  const options = { cwd: directory.path, env: { BOREALIS_SEED: '7' }, encoding: 'utf8' } as const
  const { status, stderr } = spawnSync(process.execPath, ['toy.mjs', ...args], options)
  const saved = globSync(`${directory.path}/results/*/*/*`).sort()
  return { status, steps: stderr.trim(), saved: saved.map((file) => readFileSync(file, 'utf8')).join('\n') }
}

describe('a scenario', () => {
  it('shares each fault among its workloads, and after a failure keeps the evidence and starts again', () => {
    const { status, steps, saved } = run()
    const [first, bad, last] = ['first', 'bad', 'last'].map((name) => `quick slow ${name} quick slow healed recovered`)
    assert.deepEqual([status, steps], [1, `start ${first} ${bad} stop start ${last} stop`])
    assert.match(saved, /"slow": "slow".*a log\nBOREALIS_SEED=7 \S+ toy.mjs --fault "toy: bad" --workload "quick"\n$/s)
  })

  it('runs one pair alone, and fails if there is none', () => {
    const steps = 'start slow bad slow healed recovered stop'
    assert.deepEqual(run('--fault', 'toy: bad', '--workload', 'slow'), { status: 0, steps, saved: '' })
    assert.equal(run('--fault', 'unknown').status, 1)
  })
})
