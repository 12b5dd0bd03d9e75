/**
 * Kills the writers of idle clusters with few and with many readers in turn, to measure how the number of readers affects a
 * failover. The other clusters are stopped meanwhile.
 */

import { pause, until } from '../../test/support/harness/waiting.ts'
import { EndpointNames } from '../../test/support/load/endpoint-client.ts'
import { identities, signalAll } from '../../test/support/region/instance-processes.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { LITTLE, PROBE_ANSWER_MS_MAX, PROBE_SCHEMA, WriteProbe } from '../cluster/write-probe.ts'
import type { FailoverSettings } from './settings.ts'
import { FailoverWatch, type Timeline } from './timeline.ts'

/** The smallest memory size with which engines start. */
const MEMORY_MIB = 64
const TURNS = 2
/** Enough time for all readers to follow the new writer, and for a new spare instance. */
const QUIET_MS = 4000
const START_MS_MAX = 300_000
const OUTAGE_MS_MAX = 120_000

export interface ReaderRounds {
  readonly readers: number
  readonly outagesMs: readonly number[]
  readonly timelines: readonly Timeline[]
  readonly lost: number
  readonly acknowledged: number
}

class IdleCluster {
  readonly readers: number
  readonly name: string
  readonly outagesMs: number[] = []
  readonly timelines: Timeline[] = []
  lost = 0
  acknowledged = 0
  readonly #home: RegionHome

  constructor(home: RegionHome, readers: number) {
    this.#home = home
    this.readers = readers
    this.name = `with-${readers}`
  }

  async create(): Promise<void> {
    const { status, output } = await this.#home.borealis('cluster', 'create', this.name, '--readers', `${this.readers}`)
    if (status !== 0) throw new Error(output)
    const client = await this.#home.superuser(this.name)
    await client.query(`${PROBE_SCHEMA}; GRANT ALL ON probe TO postgres`)
    await client.end()
  }

  /** Waits until all readers stream from the writer. */
  #untilWhole(): Promise<unknown> {
    return until(
      `${this.name} is available`,
      async () => {
        const { instances } = await this.#home.status()
        const ours = instances.filter(({ cluster }) => cluster === this.name)
        return ours.every(({ state, role, lagMs }) => state === 'available' && (role === 'writer' || lagMs !== null))
      },
      START_MS_MAX,
    )
  }

  async stop(): Promise<void> {
    await this.#home.api((rds) => rds.stopDBCluster({ DBClusterIdentifier: this.name }))
    await until(
      `${this.name} is stopped`,
      async () => {
        const { instances } = await this.#home.status()
        return instances.every(({ cluster, pid }) => cluster !== this.name || pid === null)
      },
      START_MS_MAX,
    )
  }

  async start(): Promise<void> {
    await this.#home.api((rds) => rds.startDBCluster({ DBClusterIdentifier: this.name }))
    await this.#untilWhole()
  }

  async measure(rounds: number, log: (line: string) => void): Promise<void> {
    const names = await EndpointNames.of(this.#home, this.name)
    const client = await this.#home.superuser(this.name)
    await client.query('TRUNCATE probe')
    await client.end()
    const probe = new WriteProbe(() => names.connect(names.the('writer'), PROBE_ANSWER_MS_MAX), LITTLE)
    try {
      for (let i = 0; i < rounds; i++) {
        await this.#untilWhole()
        await pause(QUIET_MS)
        const writer = await this.#home.writer(this.name)
        const watch = new FailoverWatch(this.#home, this.name, writer)
        const outageMs = await probe.outage(() => signalAll(identities([writer.pid]), 'SIGKILL'), OUTAGE_MS_MAX)
        this.outagesMs.push(outageMs)
        this.timelines.push(await watch.end(outageMs))
        log(`${this.readers} readers: ${Math.round(outageMs)} ms ${JSON.stringify(this.timelines.at(-1))}`)
      }
      await this.#untilWhole()
    } finally {
      await probe.stop()
    }
    const last = await this.#home.superuser(this.name)
    const { lost, acknowledged } = await probe.lost(last)
    await last.end()
    this.lost += lost
    this.acknowledged += acknowledged
  }
}

export async function readerRounds({ readers, rounds, log }: FailoverSettings): Promise<readonly ReaderRounds[]> {
  await using home = await RegionHome.make(['--memory-mib', `${MEMORY_MIB}`, '--no-demo'])
  home.environment.BOREALIS_HOSTS_FILE = EndpointNames.makeHostsFile(home)
  await home.up()
  const clusters = readers.map((count) => new IdleCluster(home, count))
  for (const each of clusters) {
    await each.create()
    await each.stop()
    log(`a cluster with ${each.readers} readers is available`)
  }
  for (let turn = 0; turn < TURNS; turn++) {
    for (const each of clusters) {
      await each.start()
      await each.measure(Math.ceil(rounds / TURNS), log)
      await each.stop()
    }
  }
  return clusters
}
