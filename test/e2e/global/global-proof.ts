/** The long test of a global database, for any engine: many switchovers under load, killed regions, and failovers. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { GlobalDatabase, PATIENCE_MS, type Side, type TestEngine } from '../../support/global/global-database.ts'
import { pause, until } from '../../support/harness/waiting.ts'

const SWITCHOVERS = 20
const ROUND_TRIP_MS = 80
/** Moments after the request at which a region is killed. They spread over the steps of a switchover. */
const KILL_AFTER_MS = [0, 300, 700, 1200]

async function killAndStart({ home }: Side): Promise<void> {
  process.kill((await home.status()).pid, 'SIGKILL')
  await until('the region starts again', () => home.up().catch(() => false as const), PATIENCE_MS)
}

export function describeGlobalProof(engine: TestEngine, copies = 6): void {
  describe(`a global database of ${engine.name}, with ${ROUND_TRIP_MS} ms between its regions`, () => {
    let database: GlobalDatabase
    before(async () => {
      database = await GlobalDatabase.start(engine, {
        roundTripMs: ROUND_TRIP_MS,
        upArguments: ['--no-demo', '--copies', `${copies}`],
      })
      await database.explaining(() => database.create())
    })
    after(() => database[Symbol.asyncDispose]())

    it(`misses nothing after each of ${SWITCHOVERS} switchovers under load`, (test) =>
      database.explaining(async () => {
        await using load = database.load(database.primary, 4)
        const gapsMs: number[] = []
        for (let round = 1; round <= SWITCHOVERS; round++) {
          gapsMs.push(await database.switchOver(load, round % 3 === 0 ? database.secondary : database.primary))
          console.log(`switchover ${round}: writes were interrupted for ${gapsMs.at(-1)} ms`)
        }
        gapsMs.sort((a, b) => a - b)
        test.diagnostic(
          `writes were interrupted for ${gapsMs[SWITCHOVERS / 2]} ms (median) and at most ${gapsMs.at(-1)} ms; ${load.acknowledged.size} transactions`,
        )
        await database.untilHas(database.secondary, [...load.acknowledged.keys()])
        for (const side of [database.primary, database.secondary]) assert.deepEqual(await database.reseedsOf(side), [])
      }))

    it('completes a switchover when either region is killed during it', () =>
      database.explaining(async () => {
        await using load = database.load(database.primary)
        for (const afterMs of KILL_AFTER_MS)
          for (const victim of ['primary', 'secondary'] as const) {
            await load.commits()
            await database.beginSwitchover()
            await pause(afterMs)
            await killAndStart(database[victim])
            await database.untilPromoted(database.secondary)
            database.swapRoles()
            await load.commits()
            await database.assertComplete(load)
          }
      }))

    for (const cut of ['refusing', 'silent'] as const)
      it(`loses only what is younger than the reported lag in a failover (${cut} network), and keeps that in a branch`, (test) =>
        database.explaining(async () => {
          const { lost, lagMs, branch } = await database.failOver(cut)
          test.diagnostic(`${lost.length} transactions are in ${branch}; the reported lag was ${Math.round(lagMs)} ms`)
          await database.secondary.home.deleteCluster(branch)
        }))
  })
}
