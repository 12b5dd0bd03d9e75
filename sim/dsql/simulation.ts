/**
 * The simulation of one seed of a DSQL cluster: clients write on all processors, while processes are killed at the steps of
 * commits and at random. Then the faults stop, and all servers must reach the journal's end. `checks.ts` has the rules.
 */
import type { Faults } from '../../src/dsql/interface/server-options.ts'
import type { Anomaly } from '../../test/support/histories/list-append.ts'
import { Timeline } from '../global/timeline.ts'
import { Violation } from '../oracle.ts'
import { createRunSeed, type ScenarioDependencies } from '../scenario.ts'
import { anomaliesOf, checkRun } from './checks.ts'
import { DsqlCluster, type Step } from './cluster.ts'
import type { SimServer } from './server.ts'
import { Workload } from './workload.ts'

const KILLS_PER_SEED = 25
/** The chance that a fault is followed by another at a random time, often during the recovery. */
const SECOND_FAULT_CHANCE = 0.2
/** The share of seeds in which every state of every server is read, which takes time. */
const OBSERVED_CHANCE = 0.2
/** Several times what the longest chain of timeouts takes. */
const PROGRESS_MS_MAX = 120_000

class DsqlSimulation {
  readonly #timeline: Timeline
  readonly #weights
  #kills = 0
  readonly cluster: DsqlCluster
  readonly workload: Workload

  constructor(timeline: Timeline, faults: Faults) {
    const { random } = timeline
    this.#timeline = timeline
    this.cluster = new DsqlCluster(timeline, faults)
    this.workload = new Workload(this.cluster)
    // Most kinds are absent in many runs, so that the others are frequent.
    const maybe = (): number => (random.chance(0.5) ? random.magnitude(1, 10) : 0)
    this.#weights = {
      processor: random.magnitude(1, 10),
      adjudicator: random.magnitude(1, 10),
      base: maybe(),
      fence: maybe(),
      failure: maybe() / 2,
      reset: maybe(),
      cut: maybe() / 4,
      stall: maybe(),
    }
  }

  /** Kills a process. A silent kill loses its host too, so that its connections do not end. */
  #kill(victim: 'processor' | 'adjudicator' | 'base', processor: SimServer | undefined): boolean {
    const { cluster } = this
    const { random } = this.#timeline
    const isSilent = random.chance(0.1)
    if (victim === 'adjudicator') return cluster.killAdjudicator(isSilent)
    const server = victim === 'base' ? cluster.base : (processor ?? random.pick(cluster.processors))
    if (!server.isUp) return false
    if (isSilent) server.socket?.cut()
    cluster.replace(server)
    return true
  }

  #disturbConnection(how: 'reset' | 'cut' | 'stall'): void {
    const { random } = this.#timeline
    const [socket] = random.shuffled(this.cluster.sockets)
    if (how === 'reset') socket?.destroy()
    else if (how === 'cut') socket?.cut()
    else socket?.stall(random.magnitude(10, 15_000))
  }

  #injectFault(step: Step | 'at random', processor?: SimServer): void {
    if (this.#kills === KILLS_PER_SEED) return
    const { random, count, trace } = this.#timeline
    const what = random.weighted(this.#weights)
    trace.line(processor?.name ?? 'cluster', `${step}: ${what}`)
    if (what === 'processor' || what === 'adjudicator' || what === 'base') {
      if (!this.#kill(what, processor)) return
      this.#kills++
      for (const name of ['kills', `kills: ${what}, ${step}`]) count(name)
    } else {
      if (what === 'fence') this.cluster.startAdjudicator()
      else if (what === 'failure') this.cluster.failBase()
      else this.#disturbConnection(what)
      count(what)
    }
    if (random.chance(SECOND_FAULT_CHANCE))
      this.#timeline.after(random.magnitude(1, 1000), () => this.#injectFault('at random'))
  }

  async #expect(what: string, condition: () => boolean): Promise<void> {
    if (!(await this.#timeline.runUntil(condition, PROGRESS_MS_MAX)))
      throw new Violation('the cluster recovers', `it does not happen that ${what}`)
  }

  async run(): Promise<void> {
    const { cluster, workload } = this
    const { random } = this.#timeline
    const faultChance = random.pick([0.06, 0.2, 0.4])
    let steps = 0
    cluster.reach = (step, processor) => {
      steps++
      if (random.chance(faultChance)) this.#injectFault(step, processor)
    }
    if (random.chance(OBSERVED_CHANCE)) cluster.onCommit = (server) => workload.observe(server)
    const clients = [...cluster.processors.keys()].flatMap((processor) =>
      Array.from({ length: random.between(1, 3) }, () => workload.runClient(processor).catch(this.#timeline.fail)),
    )
    while (this.#kills < KILLS_PER_SEED) {
      const before = steps
      await this.#expect('a commit begins', () => steps > before)
    }
    const before = cluster.journal.entries.length
    await this.#expect('the journal grows again', () => cluster.journal.entries.length > before + 2)
    workload.isStopped = true
    await this.#timeline.complete('the load', Promise.all(clients), PROGRESS_MS_MAX)
    await this.#expect('all servers apply the journal and end their transactions', () =>
      [cluster.base, ...cluster.processors].every(
        ({ isUp, position, postgres }) =>
          isUp && position === cluster.journal.entries.length && postgres.locks.size === 0,
      ),
    )
  }
}

/** Gives virtual time to the adjudicator and its client, which use Node's timers. */
async function simulate(dependencies: ScenarioDependencies, faults: Faults): Promise<DsqlSimulation> {
  const timeline = new Timeline(dependencies)
  const restoreTimers = timeline.replaceTimers()
  const { clearTimeout } = globalThis
  const setTimeout = (action: () => void, ms: number) => {
    const timer = { isActive: true }
    timeline.after(ms, () => timer.isActive && action())
    return timer
  }
  Object.assign(globalThis, { setTimeout, clearTimeout: clearInterval })
  try {
    const simulation = new DsqlSimulation(timeline, faults)
    await simulation.run()
    return simulation
  } finally {
    Object.assign(globalThis, { clearTimeout })
    restoreTimers()
  }
}

export const runSeed = createRunSeed(async (dependencies) => {
  const { cluster, workload } = await simulate(dependencies, {})
  checkRun(cluster, workload)
})

/** Runs a seed with deliberate faults, and returns what the checker of histories finds. */
export async function anomaliesWith(faults: Faults, seed: number): Promise<Anomaly[]> {
  let anomalies: Anomaly[] = []
  await createRunSeed(async (dependencies) => {
    const { cluster, workload } = await simulate(dependencies, faults)
    anomalies = anomaliesOf(cluster, workload)
  })(seed, { isHashed: false })
  return anomalies
}
