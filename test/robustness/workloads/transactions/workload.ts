/** No acknowledged change is lost, no other appears, and sessions on all endpoints see what docs/use/readers.md guarantees. */
import assert from 'node:assert/strict'
import { Random } from '../../../../sim/random.ts'
import { pause, printedSeed, until } from '../../../support/harness/waiting.ts'
import { listAppendAnomalies } from '../../../support/histories/list-append.ts'
import { type Endpoint, EndpointNames } from '../../../support/load/endpoint-client.ts'
import { finalProblems, snapshotProblems } from '../../checks/snapshots.ts'
import type { ChaosRecord } from '../../faults/chaos.ts'
import type { Workload } from '../../scenario.ts'
import { type OneCluster, OUTAGE_MS_MAX } from '../../topologies/one-cluster.ts'
import { DIALECTS, itemsOf } from './dialects.ts'
import { Observers } from './observers.ts'
import { ACCOUNTS, type Round, Writers } from './writers.ts'

const BALANCE = 1000
const SCHEMA = [
  'CREATE SCHEMA chaos',
  'CREATE TABLE chaos.accounts (id int PRIMARY KEY, balance int NOT NULL)',
  `INSERT INTO chaos.accounts VALUES ${ACCOUNTS.map((id) => `(${id}, ${BALANCE})`)}`,
  'CREATE TABLE chaos.authors (author int PRIMARY KEY)',
  'CREATE TABLE chaos.ledger (author int, entry int, debtor int, creditor int, amount int, PRIMARY KEY (author, entry))',
  'CREATE TABLE chaos.texts (id int PRIMARY KEY, items text NOT NULL)',
]
const WRONG_BALANCES = `SELECT id FROM chaos.accounts LEFT JOIN chaos.ledger ON id IN (debtor, creditor) GROUP BY id, balance
  HAVING balance <> ${BALANCE} + coalesce(sum(CASE id WHEN debtor THEN -amount ELSE amount END), 0)`
/** Some writers time out early, and reconnect while the server still runs their statement. */
const ANSWER_MS = [1000, 15_000] as const
const PROBLEMS_SHOWN = 40

export const transactions: Workload<OneCluster, ChaosRecord> = ({ home, engine }) => {
  const dialect = DIALECTS[engine]
  const [writers, observers, seeds] = [new Writers(dialect), new Observers(), new Random(printedSeed('transactions'))]
  let names: EndpointNames
  const waitFor = (what: string, isMet: () => boolean | Promise<boolean>) => until(what, isMet, OUTAGE_MS_MAX)

  async function ask(sql: string, endpoint = names.the('writer')) {
    const connect = async () => dialect.connect(names.login(endpoint, OUTAGE_MS_MAX))
    using session = await until(`${endpoint.name} connects`, () => connect().catch(() => undefined), OUTAGE_MS_MAX)
    return await session.query(sql)
  }

  /** @param newRound is called for each connection @returns a function that stops the client */
  function startClient(endpoint: Endpoint, pauseMsMax: number, newRound: () => Round): () => Promise<void> {
    const random = seeds.fork('client')
    let isStopped = false
    async function runSession(): Promise<void> {
      using session = await dialect.connect(names.login(endpoint, random.between(...ANSWER_MS)))
      for (const round = newRound(); !isStopped; await pause(random.below(pauseMsMax))) await round(session.query)
    }
    const running = (async () => {
      while (!isStopped) await runSession().catch(() => pause(100))
    })()
    return () => {
      isStopped = true
      return running
    }
  }

  async function findProblems(): Promise<string[]> {
    const entries = await ask('SELECT author, entry FROM chaos.ledger')
    const ledger = new Map<number, Set<number>>()
    for (const { author, entry } of entries) ledger.getOrInsert(Number(author), new Set()).add(Number(entry))
    const rows = [...(await ask('TABLE chaos.arrays')), ...(await ask('TABLE chaos.texts'))]
    const lists = new Map(rows.map(({ id, items }) => [Number(id), itemsOf(items)]))
    const roles: number[] = []
    for (const instance of names.endpoints.filter(({ type }) => type === 'instance')) {
      const evaluate = async (sql: string) => Number((await ask(`SELECT (${sql}) AS v`, instance))[0]?.v)
      const hasAll = async () => (await evaluate('SELECT count(*) FROM chaos.ledger')) === entries.length
      await waitFor(`${instance.name} has all rows`, hasAll)
      roles.push(await evaluate(dialect.isReader))
    }
    assert.deepEqual(roles.sort(), [0, 1, 1], 'one writer, and two readers')
    const { status, output } = await home.borealis('volume', 'check', 'demo')
    return [
      ...finalProblems(writers.authors, ledger),
      ...snapshotProblems(observers.snapshots, ledger, ACCOUNTS.length * BALANCE),
      ...observers.listProblems(lists),
      ...listAppendAnomalies(writers.transactions, lists).map(({ name, text }) => `${name}: ${text}`),
      ...(await ask(WRONG_BALANCES)).map(({ id }) => `the balance of account ${id} differs from its transfers`),
      ...(await dialect.checkTables(home, await home.writer())),
      ...(status === 0 ? [] : [`volume check: ${output}`]),
    ]
  }

  return {
    async start() {
      names = await EndpointNames.of(home, 'demo')
      for (const sql of [...SCHEMA, ...dialect.schema]) await ask(sql)
    },
    async across(inject, test) {
      await using writing = new AsyncDisposableStack()
      await using observing = new AsyncDisposableStack()
      for (let i = 0; i < 10; i++) {
        const round = i < 6 ? writers.author(seeds.fork('author'), i < 3) : writers.listWriter(seeds.fork('lists'))
        writing.defer(startClient(names.the('writer'), 60, () => round))
      }
      for (const each of names.endpoints)
        observing.defer(startClient(each, 120, () => observers.newSession(dialect, writers)))
      const progress = (wanted = writers.commits + 50) => waitFor('more commits', () => writers.commits >= wanted)
      const seen = (wanted: string) => observers.snapshots.filter(({ role }) => role === wanted).length

      const { elapsed, calms, heal } = await inject()
      calms.push(progress)
      await elapsed
      await waitFor('enough activity', () => writers.commits > 200 && seen('writer') > 50 && seen('reader') > 50)
      await heal()
      await progress()
      await writing.disposeAsync()
      test.diagnostic(`${writers.commits} commits, ${observers.snapshots.length} snapshots`)
      assert.ok(
        writers.transactions.some(({ outcome, operations }) => outcome === 'committed' && operations.length > 3),
      )
      assert.deepEqual((await findProblems()).slice(0, PROBLEMS_SHOWN), [])
    },
    history: () => writers,
  }
}
