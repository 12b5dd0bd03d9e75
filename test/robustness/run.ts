/** Runs a scenario as a suite, with a subtest for each pair of a fault and a workload (README.md). */
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { parseArgs } from 'node:util'
import { Random } from '../../sim/random.ts'
import { TESTS_ALL } from '../support/harness/cases.ts'
import { printedSeed } from '../support/harness/waiting.ts'
import type { Fault, RunningWorkload, Scenario, Topology } from './scenario.ts'
import { SharedFault } from './shared-fault.ts'

const FAILURES = 'results/robustness'

export const SELECTION_OPTIONS = {
  fault: { type: 'string', default: '' },
  workload: { type: 'string', default: '' },
} as const

interface Selection {
  readonly fault: string
  readonly workload: string
  /** The program's own arguments, for the command that repeats a failure. */
  readonly otherArguments?: readonly string[]
}

/** A topology with its workloads. */
class System<T extends Topology, R extends object> implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack()
  readonly #workloads = new Map<string, RunningWorkload<R>>()
  #topology: T | undefined

  async start(scenario: Scenario<T, R>, names: readonly string[], test: TestContext): Promise<void> {
    const topology = this.#resources.use(await scenario.topology())
    this.#topology = topology
    for (const name of names) this.#workloads.set(name, await scenario.workloads[name]!(topology, this.#resources))
    await topology.start()
    for (const workload of this.#workloads.values()) await workload.start?.()
    await topology.grow?.()
    await Promise.all(this.#workloads.values().map((workload) => workload.grown?.()))
    for (const [name, { checks = {} }] of this.#workloads)
      for (const [what, check] of Object.entries(checks)) {
        let checked: Promise<unknown> | undefined
        await test.test(`${name}: ${what}`, async () => {
          checked = check()
          await checked
        })
        // Later checks build on it.
        await checked
      }
  }

  /** @returns the workloads that have failed */
  async inject(fault: Fault<T, R>, random: Random, test: TestContext): Promise<string[]> {
    const topology = this.#topology!
    const failed = new Set(this.#workloads.keys())
    const shared = new SharedFault<R>(
      [...failed],
      () => fault.inject(topology, random),
      () => topology.recovered(),
    )
    const subtests = [...this.#workloads].map(([name, workload]) =>
      test.test(name, async (subtest) => {
        await shared.run(name, (inject) => workload.across(inject, subtest, fault.name))
        failed.delete(name)
      }),
    )
    await Promise.allSettled([shared.ended, ...subtests])
    await shared.ended
    return [...failed]
  }

  async finish(): Promise<void> {
    for (const workload of this.#workloads.values()) await workload.finish?.()
  }

  /** Saves the evidence of a failure. @returns its directory */
  save(commands: string): string {
    mkdirSync(FAILURES, { recursive: true })
    const directory = mkdtempSync(join(FAILURES, 'failure-'))
    const histories = Object.fromEntries([...this.#workloads].map(([name, each]) => [name, each.history?.()]))
    writeFileSync(join(directory, 'repeat.sh'), `${commands}\n`)
    writeFileSync(join(directory, 'history.json'), JSON.stringify(histories, undefined, 1))
    writeFileSync(join(directory, 'logs.txt'), this.#topology?.logs() ?? '')
    return directory
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync()
  }
}

function commandFor(seed: number, { fault, workload, otherArguments = [] }: Selection): string {
  const program = ['node_modules/.bin/node', relative('.', process.argv[1]!), ...otherArguments].join(' ')
  return `${TESTS_ALL ? 'BOREALIS_TEST_ALL=1 ' : ''}BOREALIS_SEED=${seed} ${program} --fault "${fault}" --workload "${workload}"`
}

/** Undefined until a scenario is declared. */
let hasMatch: boolean | undefined
process.once('beforeExit', () => {
  if (hasMatch === false) throw new Error('no fault and workload match the arguments')
})

export function runScenario<T extends Topology, R extends object>(
  title: string,
  scenario: Scenario<T, R>,
  wanted: Selection = parseArgs({ options: SELECTION_OPTIONS }).values,
): void {
  hasMatch ??= wanted.fault + wanted.workload === ''
  const faults = scenario.faults.filter(({ name }) => `${title}: ${name}`.includes(wanted.fault))
  const names = Object.keys(scenario.workloads).filter((name) => name.includes(wanted.workload))
  if (faults.length === 0 || names.length === 0) return
  hasMatch = true
  describe(title, { skip: scenario.skip ?? false }, () => {
    const seed = printedSeed(title)
    let running: System<T, R> | undefined
    after(() => running?.[Symbol.asyncDispose]())

    for (const [index, fault] of faults.entries())
      it(fault.name, { concurrency: true }, async (test) => {
        const isNew = running === undefined
        running ??= new System()
        const system = running
        // The empty name stands for all workloads.
        let failed = ['']
        try {
          if (isNew) await system.start(scenario, names, test)
          const failedAcross = await system.inject(fault, new Random(seed).fork(fault.name), test)
          if (index === faults.length - 1 && failedAcross.length === 0) await system.finish()
          failed = failedAcross
        } catch (error) {
          // The test runner prints it only at the end, which may be hours away.
          console.log(`${error}`)
          throw error
        } finally {
          if (failed.length > 0) {
            // The remaining faults get a new topology.
            running = undefined
            await using broken = system
            const commands = failed
              .map((workload) => commandFor(seed, { ...wanted, fault: `${title}: ${fault.name}`, workload }))
              .join('\n')
            console.log(`histories and logs are in ${broken.save(commands)}; to repeat the failure:\n${commands}`)
          }
        }
      })
  })
}
