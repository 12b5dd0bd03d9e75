/** A DSQL cluster of a region under load on all its endpoints, whose processes can be killed. */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type pg from 'pg'
import type { Random } from '../../../sim/random.ts'
import type { CommitStep } from '../../../src/dsql/interface/server-options.ts'
import type { DsqlClusterStatus } from '../../../src/region/messages/dsql-messages.ts'
import { until } from '../harness/waiting.ts'
import { POSTGRES } from '../histories/dialects.ts'
import { postgresWriter } from '../histories/postgres-writer.ts'
import { type WriterRecord, WritersLoad } from '../histories/writers-load.ts'
import type { RegionHome } from '../region/region-home.ts'
import type { RegionDsqlCluster } from './dsql-region.ts'

/** The processes that can be killed: their instance, and their field in the status. */
export const VICTIMS = {
  adjudicator: ['base', 'programPid'],
  "base's PostgreSQL": ['base', 'enginePid'],
  "base's supervisor": ['base', 'pid'],
  "processor's program": ['processor', 'programPid'],
  "processor's PostgreSQL": ['processor', 'enginePid'],
  "processor's supervisor": ['processor', 'pid'],
} as const

export type Victim = keyof typeof VICTIMS
/** `written`: the entry is durable, and the adjudicator has told nobody. */
export type Step = CommitStep | 'written'

/** The effects of a kill, in milliseconds. */
export interface Outage {
  /** Until clients of the cluster's endpoint saw their last error other than a conflict. */
  readonly errorsMs: number
  /** The longest time in which the cluster's endpoint acknowledged no commit. */
  readonly pauseMs: number
  /** The same for the endpoint with the longest. After the kill of a processor, that is the time until a new one commits. */
  readonly slowestMs: number
}

const CLUSTER = 'cluster'
const RECOVERY_MS_MAX = 120_000

const stepsFolder = (home: RegionHome): string => join(home.root, 'steps')

/** Lets `kill` stop processes at a step. It must be called before the region starts. */
export function enableSteps(home: RegionHome): void {
  mkdirSync(stepsFolder(home))
  // A processor deletes its requests after it has given up root.
  chmodSync(stepsFolder(home), 0o777)
  const preload = new URL('./stop-at-step.ts', import.meta.url)
  preload.searchParams.set('folder', stepsFolder(home))
  home.environment.NODE_OPTIONS = `--import=${preload.href}`
}

const isStopped = (pid: number): boolean => /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))

function longestPause({ commits }: WriterRecord, sinceMs: number): number {
  const ends = [sinceMs, ...commits.map(({ end }) => end).filter((end) => end > sinceMs)]
  return ends.reduce((longest, end, i) => Math.max(longest, end - (ends[i - 1] ?? end)), 0)
}

export class LoadedDsql {
  readonly #home: RegionHome
  readonly #cluster: RegionDsqlCluster
  /** The logins of the processors, followed by that of the cluster's endpoint. */
  #logins: pg.ClientConfig[] = []
  readonly processors = 2
  readonly load: WritersLoad

  private constructor(home: RegionHome, cluster: RegionDsqlCluster, random: Random, pauseMsMax: number) {
    this.#home = home
    this.#cluster = cluster
    const writers = ['processor 1', 'processor 2', CLUSTER].map((name, i) =>
      postgresWriter(name, () => this.#logins[i]!),
    )
    this.load = new WritersLoad({ dialect: POSTGRES, writers, random, pauseMsMax })
  }

  /** Creates the tables in a cluster with two processors, and starts the load. */
  static async start(home: RegionHome, cluster: RegionDsqlCluster, random: Random, pauseMsMax: number) {
    const loaded = new LoadedDsql(home, cluster, random, pauseMsMax)
    await loaded.#renewLogins()
    await loaded.load.createTables()
    loaded.load.start()
    await loaded.load.progress(3)
    return loaded
  }

  async #renewLogins(): Promise<void> {
    this.#logins = await Promise.all([0, 1, undefined].map((index) => this.#cluster.clientConfig(index)))
  }

  /**
   * Kills processes at once, and resolves when they are replaced and all endpoints commit again.
   * @param processor the index of the processor that is killed, or stopped at the step
   * @param step stops that processor or the adjudicator there, until the victims are dead
   */
  async kill(victims: readonly Victim[], processor: number, step?: Step): Promise<Outage> {
    const pidOf = (status: DsqlClusterStatus, [instance, field]: (typeof VICTIMS)[Victim]) =>
      (instance === 'base' ? status.base : status.processors[processor])?.[field] ?? undefined
    const stopping = step === 'written' ? VICTIMS.adjudicator : VICTIMS["processor's program"]
    const killed = victims.map((victim) => VICTIMS[victim])
    const status = await this.#cluster.untilAvailable((now) => [stopping, ...killed].every((each) => pidOf(now, each)))
    const [stopped, ...pids] = [stopping, ...killed].map((each) => pidOf(status, each) ?? assert.fail())
    assert(stopped !== undefined)
    if (step !== undefined) {
      writeFileSync(join(stepsFolder(this.#home), `${stopped}-${step}`), '')
      await until(`a commit reaches the step ${step}`, () => isStopped(stopped), RECOVERY_MS_MAX)
    }
    const killedMs = performance.now()
    for (const pid of pids) process.kill(pid, 'SIGKILL')
    try {
      if (step !== undefined && !pids.includes(stopped)) process.kill(stopped, 'SIGCONT')
    } catch {
      // It has ended with its supervisor.
    }
    // Asking for the status takes processor time, so it begins when the clients think that all is well.
    await this.load.progress(1, RECOVERY_MS_MAX)
    await this.#cluster.untilAvailable((now) => killed.every((each, i) => (pidOf(now, each) ?? pids[i]) !== pids[i]))
    await this.#renewLogins()
    await this.load.progress(1, RECOVERY_MS_MAX)
    const { records } = this.load
    const ofCluster = records.get(CLUSTER)!
    return {
      errorsMs: Math.max(0, (ofCluster.errors.at(-1)?.at ?? 0) - killedMs),
      pauseMs: longestPause(ofCluster, killedMs),
      slowestMs: Math.max(...[...records.values()].map((record) => longestPause(record, killedMs))),
    }
  }

  /** Stops the load, and checks its history against all endpoints. BEGIN waits for the applier, so they must be equal at once. */
  async problems(): Promise<string[]> {
    await this.load.stop()
    return this.load.problems({ isolation: 'snapshot', isRealTime: true }, 0)
  }
}
