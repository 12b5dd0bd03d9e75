// e2e: release, alone
/**
 * Runs transfers and list-append transactions on all writers of a multi-master cluster, changes the schema meanwhile, and kills or stops
 * members. After each round, all members must return by themselves; at the end, the history is checked.
 *
 *     node_modules/.bin/node test/e2e/multi-master/multi-master-kills.test.ts [--rounds 10] [--writers N] [--copies N] [--faults engine,all-engines]
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { Random } from '../../../sim/random.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { isAlive } from '../../../src/system/process/processes.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { MultiMasterCluster, RECOVERY_MS_MAX } from '../../support/region/multi-master-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    writers: { type: 'string', default: '3' },
    copies: { type: 'string', default: '3' },
    faults: { type: 'string' },
  },
})
const COMMITS_PER_ROUND = 15
/** Longer than the group waits for a member. */
const FREEZE_MS = 9000

it('a multi-master cluster keeps its history through kills and stops', {
  skip: (await mysqlProblem()) ?? false,
}, async () => {
  const seed = printedSeed('multi-master-kills')
  const random = new Random(seed)
  await using home = await RegionHome.make(['--no-demo', '--memory-mib', '256', '--copies', values.copies])
  await home.up()
  const cluster = new MultiMasterCluster(home, 'shop')
  await cluster.borealis('cluster', 'create', 'shop', '--engine', 'mysql', '--writers', values.writers)
  const names = (await cluster.untilOnline()).map(({ name }) => name)

  /** @returns the process ids of the servers that have to be replaced */
  type Fault = (instances: readonly InstanceStatus[]) => Promise<readonly number[]>

  function kill(instances: readonly InstanceStatus[], what: 'enginePid' | 'serverPid' | 'pid'): Promise<number[]> {
    for (const each of instances) process.kill(each[what]!, 'SIGKILL')
    return Promise.resolve(instances.map(({ enginePid }) => enginePid!))
  }

  /** The instances are in random order. */
  const FAULTS: Readonly<Record<string, Fault>> = {
    engine: (instances) => kill(instances.slice(0, 1), 'enginePid'),
    'all-engines': (instances) => kill(instances, 'enginePid'),
    majority: (instances) => kill(instances.slice(0, Math.ceil(instances.length / 2)), 'pid'),
    'file-server': (instances) => kill(instances.slice(0, 1), 'serverPid'),
    'all-file-servers': (instances) => kill(instances, 'serverPid'),
    async freeze([first]) {
      process.kill(first!.enginePid!, 'SIGSTOP')
      await pause(FREEZE_MS)
      // The region may have killed it.
      if (isAlive(first!.enginePid!)) process.kill(first!.enginePid!, 'SIGCONT')
      return []
    },
    async region(instances) {
      const { pid } = await home.status()
      const killed = await kill(instances, 'enginePid')
      // It may be gathering the members, or have chosen the founder.
      await pause(random.between(0, 8000))
      process.kill(pid, 'SIGKILL')
      await until('the region has ended', () => !isAlive(pid))
      await home.up()
      return killed
    },
    async reboot([first]) {
      await cluster.borealis('instance', 'reboot', first!.name)
      return [first!.enginePid!]
    },
    async 'stop-start'() {
      for (const action of ['stop', 'start']) await cluster.borealis('cluster', action, 'shop')
      return []
    },
    async 'down-up'() {
      await home.down()
      await home.up()
      return []
    },
  }
  const faults = values.faults?.split(',') ?? Object.keys(FAULTS)
  for (const name of faults) assert(name in FAULTS, `the faults are ${Object.keys(FAULTS).join(', ')}`)

  const load = await cluster.newLoad(names, seed, 30)
  let isChanging = true
  let schemaChanges = 0

  /** Rows of the other form could not be applied: the new column moves those that the load writes. */
  async function changeSchema(): Promise<void> {
    while (isChanging) {
      for (const change of ['ADD note char(8) INVISIBLE FIRST', 'DROP note'])
        await cluster.run(random.pick(names), `ALTER TABLE bank.accounts ${change}`).then(
          () => schemaChanges++,
          () => {},
        )
      await pause(random.between(500, 3000))
    }
  }

  /** Returns the longest time without a commit on any writer. */
  function longestGapMs(sinceMs: number): number {
    const ends = [...load.records.values()].flatMap(({ commits }) => commits.map(({ end }) => end))
    const times = [sinceMs, ...ends.filter((end) => end > sinceMs).sort((a, b) => a - b)]
    return times.reduce((longest, time, i) => Math.max(longest, time - (times[i - 1] ?? time)), 0)
  }

  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

  load.start()
  const changing = changeSchema()
  try {
    await load.progress(COMMITS_PER_ROUND, RECOVERY_MS_MAX)
    for (let round = 0; round < Number(values.rounds); round++) {
      const name = faults[round % faults.length]!
      const instances = random.shuffled(await cluster.untilOnline())
      const startMs = performance.now()
      await cluster.untilOnline(await FAULTS[name]!(instances))
      const backMs = performance.now() - startMs
      await load.progress(COMMITS_PER_ROUND, RECOVERY_MS_MAX)
      console.log(
        `${round + 1}. ${name}: no commits for ${seconds(longestGapMs(startMs))}, all back after ${seconds(backMs)}`,
      )
    }
  } catch (error) {
    console.log(await cluster.borealis('status'), await cluster.logs())
    throw error
  } finally {
    isChanging = false
    await Promise.all([load.stop(), changing])
  }

  const problems = await load.problems({ isolation: 'locking reads' }, RECOVERY_MS_MAX)
  const records = [...load.records.values()]
  const errors = records.flatMap((record) => record.errors.map(({ message }) => message.replaceAll(/\d+/g, 'N')))
  for (const [message, all] of Map.groupBy(errors, (each) => each)) console.log(`${all.length} times: ${message}`)
  // A member whose data had diverged would get a new copy, which hides that.
  const { Events = [] } = await home.api((rds) => rds.describeEvents({ Duration: 1440 }))
  problems.push(...Events.flatMap(({ Message = '' }) => (Message.includes('new copy of the data') ? Message : [])))
  const logs = await cluster.logs()
  problems.push(...(logs.match(/^.*(?:Worker \d+ failed|applier thread execution was aborted).*$/gm) ?? []))
  const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0)
  const [commits, conflicts] = [
    sum(records.map((each) => each.commits.length)),
    sum(records.map((each) => each.conflicts)),
  ]
  console.log(`${commits} commits, ${conflicts} conflicts, ${schemaChanges} changes of the schema`)
  assert.deepEqual(problems, [])
})
