import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { simulate } from './command.ts'
import { runSeed } from './fixtures/counting.ts'
import { firstSeedOf } from './new-seeds.ts'
import { createRunSeed } from './scenario.ts'
import { runSeeds } from './seed-runner.ts'

const scenario = new URL('./fixtures/counting.ts', import.meta.url).href

async function command(...argv: string[]): Promise<{ status: number; lines: string[] }> {
  const lines: string[] = []
  const status = await simulate(argv, scenario, (line) => lines.push(line))
  return { status, lines }
}

describe('npm run sim', () => {
  it('ends with the numbers of passed and failed seeds', async () => {
    const { status, lines } = await command('--seeds', '5', '--from', '20', '--counts')
    assert.equal(status, 0)
    assert.deepEqual(lines, ['      1500 events', '5 passed, 0 failed'])
  })

  it('prints a failed seed, the broken rule, the last lines of the trace, and how to replay it', async () => {
    const { status, lines } = await command('--seeds', '10', '--from', '20')
    assert.equal(status, 1)
    assert.match(lines.join('\n'), /seed 27 failed at \d\.\d{3} ms: no seed ends in seven: seed 27/)
    assert.ok(lines.includes('replay: npm run sim -- --seeds 1 --from 27 --trace'))
    assert.equal(lines.filter((line) => line.includes('n1 event')).length, 200)
    assert.equal(lines.at(-1), '9 passed, 1 failed')
  })

  it('prints the whole trace of a replay', async () => {
    const { lines } = await command('--seeds', '1', '--from', '27', '--trace')
    assert.equal(lines.filter((line) => line.includes('n1 event')).length, 300)
  })

  it('groups failed seeds by the broken rule', async () => {
    const { lines } = await command('--seeds', '50', '--from', '20')
    assert.deepEqual(lines.slice(-2), ['     5 x no seed ends in seven: 27, 37, 47, 57, 67', '45 passed, 5 failed'])
  })

  it('continues where the last run with this file has stopped, and remembers its failures', async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-sim-'))
    const progress = ['--progress', join(folder.path, 'results', 'seeds.json'), '--counts']
    await command('--seeds', '10', '--from', '20', ...progress)
    assert.deepEqual(await command('--seeds', '15', ...progress), {
      status: 1,
      lines: [
        '15 seeds from 20, 5 of them left',
        '      1500 events',
        '     1 x no seed ends in seven: 27',
        '14 passed, 1 failed',
      ],
    })
  })

  it('does not count seeds that other code has passed, and does not overwrite other files', async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-sim-'))
    const file = join(folder.path, 'seeds.json')
    writeFileSync(file, JSON.stringify({ version: 'other', from: 40, done: 5, failures: [] }))
    const { lines } = await command('--seeds', '2', '--from', '20', '--progress', file)
    assert.deepEqual(lines.slice(1), ['2 seeds from 20, 2 of them left', '2 passed, 0 failed'])
    writeFileSync(file, '{}')
    assert.equal((await command('--progress', file)).status, 2)
    assert.equal(readFileSync(file, 'utf8'), '{}')
  })

  it('takes other seeds for each commit and each change of the code', async () => {
    const firsts = [firstSeedOf('a', 'x'), firstSeedOf('b', 'x'), firstSeedOf('a', 'y')].sort((a, b) => a - b)
    assert.ok(firsts[1]! - firsts[0]! > 100_000 && firsts[2]! - firsts[1]! > 100_000)
    assert.match((await command('--seeds', '0', '--from', 'new')).lines[0] ?? '', /^0 seeds from \d{9,10},/)
  })

  it('refuses invalid arguments', async () => {
    for (const argv of [['--seeds', 'many'], ['--seed', '1'], ['7'], ['--from', '4294967295']]) {
      const { status, lines } = await command(...argv)
      assert.equal(status, 2)
      assert.match(lines[0] ?? '', /usage: npm run sim/)
    }
  })

  it('stops a seed that hangs, and continues with the others', async () => {
    const failed: number[] = []
    let passed = 0
    await runSeeds({
      scenario,
      from: 11,
      seeds: 5,
      workers: 1,
      seedMsMax: 500,
      passed: () => passed++,
      failed: ({ seed }) => failed.push(seed),
    })
    assert.deepEqual(failed, [13])
    assert.equal(passed, 4)
  })
})

describe('a seed', () => {
  it('has the same result in every run', async () => {
    for (const seed of [1, 2, 3]) {
      const [one, two] = [await runSeed(seed, {}), await runSeed(seed, {})]
      assert.deepEqual(one, two)
    }
    assert.notEqual((await runSeed(1, {})).hash, (await runSeed(2, {})).hash)
  })

  it('cannot use real clocks, timers or random numbers', async () => {
    for (const peek of [
      () => Date.now(),
      () => Math.random(),
      () => setTimeout(() => {}, 1),
      () => crypto.randomUUID(),
    ]) {
      await assert.rejects(
        createRunSeed(async () => {
          peek()
        })(1, {}),
        /was called inside the simulation/,
      )
    }
    assert.ok(Date.now() > 0, 'the originals are restored')
  })
})
