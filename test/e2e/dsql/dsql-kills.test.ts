// e2e: if-time, alone
/**
 * `node test/e2e/dsql/dsql-kills.test.ts [--kills 20] [--minutes M] [--seed S] [--copies 1|3|6]` kills the processes of a DSQL cluster at the steps of commits
 * and at random, under transfers and list-append transactions on all endpoints. It fails if a commit was lost or
 * applied twice, the history breaks snapshot isolation, the processors differ, or the cluster does not recover.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { whole } from '../../../bench/options.ts'
import { median } from '../../../bench/volume/samples.ts'
import { Random } from '../../../sim/random.ts'
import { RegionDsqlCluster } from '../../support/dsql/dsql-region.ts'
import { enableSteps, LoadedDsql, type Outage, type Step, type Victim } from '../../support/dsql/loaded-dsql.ts'
import { pause } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

/** The adjudicator is the most frequent: processors survive it with commits in doubt, and it restarts fastest. */
const WEIGHTS: Readonly<Record<Victim, number>> = {
  adjudicator: 57,
  "base's PostgreSQL": 10,
  "base's supervisor": 3,
  "processor's program": 14,
  "processor's PostgreSQL": 12,
  "processor's supervisor": 4,
}
const MOMENTS: Readonly<Record<string, Step | undefined>> = {
  'after prepare': 'prepared',
  "after the journal's write": 'written',
  'before commit': 'journaled',
  'before the answer': 'committed',
  'at random': undefined,
}
/** The chance that the adjudicator dies together with a processor, so that nobody knows the outcome of a commit. */
const DOUBLE_CHANCE = 0.6
const ROUNDS_PER_CHECK = 20
/** The pauses of clients leave most of the processor time to the restarts. */
const PAUSE_MS_MAX = 150
const SHOWN_PROBLEMS = 20
/** A server that cannot apply the journal is replaced, which could hide the fault. */
const BROKEN = /^.*(rows differ|without the journal|is damaged|the journal ends at).*$/gm

const text = { type: 'string' } as const
const { values } = parseArgs({ options: { kills: text, minutes: text, seed: text, copies: text } })
const kills = whole('kills', values.kills, 20)
/** Ends the run early, with a complete check and report. */
const endMs = 60_000 * whole('minutes', values.minutes, 1000)
const seed = whole('seed', values.seed, Date.now() % 0x7fff_ffff)
const random = new Random(seed)
const outages = new Map<string, Outage[]>()
let killed = 0
const moments = new Map<string, number>()
const seconds = (ms: number): string => (ms / 1000).toFixed(2)

async function killRepeatedly(loaded: LoadedDsql): Promise<string[]> {
  for (let round = 1; killed < kills && performance.now() < endMs; round++) {
    const victim = random.weighted(WEIGHTS)
    const isDouble = victim.startsWith('processor') && killed + 1 < kills && random.chance(DOUBLE_CHANCE)
    const victims: Victim[] = isDouble ? [victim, 'adjudicator'] : [victim]
    const name = isDouble ? 'a processor and the adjudicator' : victim
    const moment = random.pick(Object.keys(MOMENTS))
    await pause(random.below(PAUSE_MS_MAX))
    const outage = await loaded.kill(victims, random.below(loaded.processors), MOMENTS[moment])
    killed += victims.length
    outages.set(name, [...(outages.get(name) ?? []), outage])
    moments.set(moment, (moments.get(moment) ?? 0) + victims.length)
    console.error(`${seconds(performance.now())} s: kill ${killed}, ${name}, ${moment}: ${seconds(outage.slowestMs)} s`)
    if (round % ROUNDS_PER_CHECK !== 0 && killed < kills) continue
    const problems = await loaded.problems()
    if (problems.length > 0) return problems
    loaded.load.start()
  }
  // A new processor shows what the base contains.
  await loaded.kill(["processor's program"], 0)
  return loaded.problems()
}

function report({ load }: LoadedDsql): void {
  const spread = (all: readonly Outage[], field: keyof Outage): string => {
    const times = all.map((outage) => outage[field])
    return `${seconds(median(times))} / ${seconds(Math.max(...times))}`
  }
  console.log('Median / longest, in seconds:')
  const rows = [...outages].map(([victim, all]) => ({
    victim,
    times: all.length,
    "errors at the cluster's endpoint": spread(all, 'errorsMs'),
    'no commit there': spread(all, 'pauseMs'),
    'until all endpoints commit': spread(all, 'slowestMs'),
  }))
  console.table(rows)
  const counted = (names: readonly string[]): string =>
    [...Map.groupBy(names, (name) => name)].map(([name, all]) => `${all.length} ${name}`).join('; ')
  console.log(`kills: ${[...moments].map(([moment, count]) => `${count} ${moment}`).join('; ')}`)
  console.log(`transactions: ${counted([...load.transactions, ...load.transfers].map(({ outcome }) => outcome))}`)
  console.log(
    `errors: ${counted([...load.records.values()].flatMap(({ errors }) => errors.map(({ message }) => message)))}`,
  )
}

it(`${kills} kills lose no commit and apply none twice`, async () => {
  console.error(`seed ${seed}`)
  await using home = await RegionHome.make(['--no-demo', '--copies', `${whole('copies', values.copies, 1)}`])
  enableSteps(home)
  await home.up()
  const loaded = await LoadedDsql.start(home, await RegionDsqlCluster.create(home), random.fork('load'), PAUSE_MS_MAX)
  const problems = await killRepeatedly(loaded).catch((error: Error) => [
    `the cluster does not recover: ${error.stack}`,
  ])
  await loaded.load.stop()
  problems.push(...(home.logs().match(BROKEN) ?? []))
  if (problems.length > 0) console.error(home.logs())
  report(loaded)
  assert.deepEqual(problems.slice(0, SHOWN_PROBLEMS), [])
})
