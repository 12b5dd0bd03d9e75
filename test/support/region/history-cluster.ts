/** A cluster of either engine whose table `marks` tells which state a restore has got. */
import assert from 'node:assert/strict'
import type { HistoryFigures } from '../../../src/cluster/decisions/history-budget.ts'
import { pause, until } from '../harness/waiting.ts'
import type { RegionHome } from './region-home.ts'

/** A time, and the rows of that time. */
export interface Mark {
  readonly time: string
  readonly rows: string
}

const ENGINES = {
  postgres: {
    client: (name: string, at: string[], sql: string) => ['psql', name, ...at, '-qAtc', sql],
    rows: "SELECT string_agg(id::text, ',' ORDER BY id), (SELECT sum(hashtext(x)) FROM app.filler) FROM app.marks",
    fill: 'INSERT INTO app.filler (x) SELECT gen_random_uuid()::text || gen_random_uuid() FROM generate_series(1, 8000)',
  },
  mysql: {
    client: (name: string, at: string[], sql: string) => ['mysql', name, ...at, '-Nse', sql],
    rows: 'SELECT group_concat(id ORDER BY id), (SELECT sum(crc32(x)) FROM app.filler) FROM app.marks',
    fill: 'INSERT INTO app.filler (x) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 800) SELECT to_base64(random_bytes(900)) FROM n',
  },
}

/** Times have a resolution of a second. */
const APART_MS = 2000
const WAIT_MS_MAX = 150_000

export const slowly = <T>(what: string, condition: () => Promise<T | false | undefined>, explain?: () => unknown) =>
  until(what, () => pause(500).then(condition), WAIT_MS_MAX, explain)

let marks = 0

export class HistoryCluster {
  readonly name: string
  readonly #home: RegionHome
  readonly #engine: keyof typeof ENGINES

  constructor(home: RegionHome, name: string, engine: keyof typeof ENGINES = 'postgres') {
    this.#home = home
    this.name = name
    this.#engine = engine
  }

  async sql(text: string, time?: string): Promise<string> {
    const at = time === undefined ? [] : ['--at', time]
    return (await this.#home.succeeds(...ENGINES[this.#engine].client(this.name, at, text))).trim()
  }

  async createTables(): Promise<void> {
    await this.sql(
      'CREATE SCHEMA app; CREATE TABLE app.marks (id int PRIMARY KEY); CREATE TABLE app.filler (id serial PRIMARY KEY, x text)',
    )
  }

  rows(time?: string): Promise<string> {
    return this.sql(ENGINES[this.#engine].rows, time)
  }

  /** Writes at least about this much log. */
  async write(mebibytes: number): Promise<void> {
    await this.sql(['TRUNCATE app.filler', ...Array(mebibytes).fill(ENGINES[this.#engine].fill)].join(';'))
  }

  /** Makes a state that lasts for only a few seconds. */
  async mark(): Promise<Mark> {
    await this.sql(`INSERT INTO app.marks VALUES (${++marks}); ${ENGINES[this.#engine].fill}`)
    const [rows] = await Promise.all([this.rows(), pause(APART_MS)])
    const time = new Date().toISOString()
    await this.sql(`INSERT INTO app.marks VALUES (${++marks})`)
    await pause(APART_MS)
    return { time, rows }
  }

  history(): Promise<HistoryFigures> {
    return until(`the history of ${this.name} is measured`, async () => {
      const { clusters } = await this.#home.status()
      return clusters.find(({ name }) => name === this.name)?.history ?? undefined
    })
  }

  async untilTrimmed({ time }: Mark): Promise<void> {
    const explain = async () => JSON.stringify(await this.history())
    await slowly(`${time} is trimmed`, async () => (await this.history()).since > time, explain)
    // A reader's lease delays the cutoff.
    await slowly(`the volume lacks ${time}`, async () => {
      const { status } = await this.#home.borealis('diff', this.name, '--from', time, '--to', time)
      return status !== 0 || pause(APART_MS).then(() => false)
    })
  }

  /** Returns `EarliestRestorableTime`. */
  async earliest(): Promise<string> {
    const { DBClusters } = await this.#home.api((rds) => rds.describeDBClusters({ DBClusterIdentifier: this.name }))
    return DBClusters?.[0]?.EarliestRestorableTime?.toISOString() ?? assert.fail()
  }
}
