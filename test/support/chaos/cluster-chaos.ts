/** Injects random faults into a cluster under load, and then checks the data and everything that clients saw. */
import assert from 'node:assert/strict'
import { Random } from '../../../sim/random.ts'
import { finalProblems, snapshotProblems } from '../../robustness/checks/snapshots.ts'
import { pause, until } from '../harness/waiting.ts'
import { listAppendAnomalies } from '../histories/list-append.ts'
import { RegionHome } from '../region/region-home.ts'
import type { AdministratorQuery, ChaosDatabase, Rows } from './chaos-database.ts'
import { ChaosEvents } from './chaos-events.ts'
import { ACCOUNT_BALANCE, ACCOUNTS, ChaosLoad, TOTAL_BALANCE } from './chaos-load.ts'
import { ChaosSessions } from './chaos-sessions.ts'
import { EndpointNames } from './endpoint-client.ts'

export interface ChaosOptions {
  readonly database: ChaosDatabase
  readonly seed: number
  /** The duration of the fault injection, without preparation and checks. */
  readonly ms: number
  readonly readers: number
  /** Acknowledges commits before they are durable. The checks must report those that are lost. */
  readonly asynchronous: boolean
  readonly print: (line: string) => void
}

const CLUSTER = 'demo'
const NODE_SETTINGS = ['logFileBytes=4194304', 'logRetainBytes=8388608', 'flushBytes=1048576', 'layerBytes=4194304']
const CLIENTS = { appenders: 3, payers: 3, listWriters: 4 }

/** The next event starts after a short pause or, with this probability, after `CALM_WRITES` more writes. */
const CALM_CHANCE = 0.6
const CALM_WRITES = 50
const GAP_MS_MAX = 2000
/** The maximum time without a write during successive faults, on a busy machine. */
const OUTAGE_MS_MAX = 180_000
const PROBLEMS_SHOWN = 40
/** A run that has fewer goes on. */
const EVENTS_MIN = 5
/** A run that has no more than these goes on as well, for a limited time. */
const FEW = { commits: 200, snapshots: 50, extraMsMax: 60_000 }

export interface ChaosReport {
  readonly seed: number
  readonly events: Readonly<Record<string, number>>
  readonly refusals: readonly string[]
  readonly committed: number
  readonly unknown: number
  readonly failed: number
  readonly snapshots: { readonly writer: number; readonly reader: number; readonly sessions: number }
  readonly pauseMsMax: number
  readonly problems: readonly string[]
}

interface Chaos {
  readonly home: RegionHome
  readonly load: ChaosLoad
  readonly sessions: ChaosSessions
  readonly events: ChaosEvents
  readonly options: ChaosOptions
}

async function onWriter<T>(home: RegionHome, database: ChaosDatabase, use: (query: AdministratorQuery) => Promise<T>) {
  return database.asAdministrator(home, (await home.writer(CLUSTER)).name, use)
}

/** Runs the whole test. All processes have ended when it resolves. */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const { database, seed, readers, print } = options
  const sets = NODE_SETTINGS.flatMap((setting) => ['--set', setting])
  await using home = await RegionHome.make([...database.upArguments, '--readers', `${readers}`, ...sets])
  home.environment.BOREALIS_HOSTS_FILE = EndpointNames.makeHostsFile(home)
  await home.up()
  const { schema, loseCommits = [] } = database
  await onWriter(home, database, async (query) => {
    for (const statement of schema(ACCOUNTS, ACCOUNT_BALANCE)) await query(statement)
    if (options.asynchronous) for (const statement of loseCommits) await query(statement)
  })
  const random = new Random(seed)
  const names = await EndpointNames.of(home, CLUSTER)
  const load = new ChaosLoad(database, names, random.fork('load'), CLIENTS)
  const sessions = new ChaosSessions(database, names, load)
  const events = new ChaosEvents(home, CLUSTER, random.fork('events'), print, database.omittedEvents)
  const chaos = { home, load, sessions, events, options }
  load.start()
  sessions.start()
  try {
    await injectFaults(chaos, random.fork('times'))
    return await checkEverything(chaos)
  } catch (error) {
    print(`${JSON.stringify(await home.status().catch(String), undefined, 1)}\n${home.logs()}`)
    throw error
  } finally {
    await events.settle()
    await Promise.all([load.stop(), sessions.stop()])
  }
}

const countAll = (events: Readonly<Record<string, number>>): number =>
  Object.values(events).reduce((sum, count) => sum + count, 0)

function countOutcomes({ authors, transactions }: ChaosLoad, outcome: string): number {
  const all = [...authors.flatMap((author) => author.outcomes), ...transactions.map((each) => each.outcome)]
  return all.filter((each) => each === outcome).length
}

const countSnapshots = ({ snapshots }: ChaosSessions, role: string): number =>
  snapshots.filter((each) => each.role === role).length

async function injectFaults({ load, sessions, events, options }: Chaos, random: Random): Promise<void> {
  const end = performance.now() + options.ms
  const roles = options.readers > 0 ? ['writer', 'reader'] : ['writer']
  const hasFew = (): boolean =>
    countOutcomes(load, 'committed') <= FEW.commits ||
    roles.some((role) => countSnapshots(sessions, role) <= FEW.snapshots)
  while (performance.now() < end + (hasFew() ? FEW.extraMsMax : 0) || countAll(events.counts) < EVENTS_MIN) {
    await events.injectEvent()
    if (random.chance(CALM_CHANCE)) await load.progress(CALM_WRITES, OUTAGE_MS_MAX)
    await pause(random.below(GAP_MS_MAX))
  }
  await events.settle()
  await load.progress(CALM_WRITES, OUTAGE_MS_MAX)
}

/** Asks instances of the cluster for the first row of a result. */
async function askInstances(home: RegionHome, database: ChaosDatabase, statement: string, role?: 'reader') {
  const answers: { readonly name: string; readonly row: Rows[number] | undefined }[] = []
  for (const instance of (await home.status()).instances) {
    if (instance.cluster !== CLUSTER || (role !== undefined && instance.role !== role)) continue
    const { name } = instance
    const [row] = await database.asAdministrator(home, name, (query) => query(statement))
    answers.push({ name, row })
  }
  return answers
}

/** @returns the names of the instances that say that they are the writer */
async function writers(home: RegionHome, database: ChaosDatabase): Promise<string[]> {
  const answers = await askInstances(
    home,
    database,
    `SELECT CASE WHEN ${database.isReader} THEN 1 ELSE 0 END AS is_reader`,
  )
  return answers.flatMap(({ name, row }) => (Number(row?.is_reader) === 0 ? [name] : []))
}

const allAvailable = async (home: RegionHome): Promise<boolean> => {
  const { instances, storageNodes } = await home.status()
  return instances.every(({ state }) => state === 'available') && storageNodes.every(({ state }) => state === 'running')
}

/** Reads the ledger and all lists. */
async function contents(query: AdministratorQuery, { listTables, itemsOf }: ChaosDatabase) {
  const ledger = new Map<number, Set<number>>()
  for (const row of await query('SELECT author, entry FROM ledger')) {
    const [author, entry] = [Number(row.author), Number(row.entry)]
    const entries = ledger.get(author)
    if (entries === undefined) ledger.set(author, new Set([entry]))
    else entries.add(entry)
  }
  const lists = new Map<number, readonly number[]>()
  for (const table of listTables)
    for (const { key, items } of await query(`SELECT * FROM ${table}`)) lists.set(Number(key), itemsOf(items))
  return { ledger, lists }
}

/** The balance of each account must match its transfers in the ledger. */
async function accountProblems(query: AdministratorQuery): Promise<string[]> {
  const rows = await query(`
    SELECT id, balance, wanted FROM accounts JOIN (
      SELECT id, ${ACCOUNT_BALANCE} - coalesce(sum(CASE WHEN debtor = id THEN amount END), 0)
        + coalesce(sum(CASE WHEN creditor = id THEN amount END), 0) AS wanted
      FROM accounts LEFT JOIN ledger ON id IN (debtor, creditor) GROUP BY id) w USING (id)
    WHERE balance <> wanted`)
  return rows.map(({ id, balance, wanted }) => `account ${id} has ${balance}, but ${wanted} according to the ledger`)
}

async function checkEverything({ home, load, sessions, events, options }: Chaos): Promise<ChaosReport> {
  await until('everything is available again', () => allAvailable(home).catch(() => false), OUTAGE_MS_MAX)
  await load.stop()
  const { database } = options
  const { ledger, lists } = await onWriter(home, database, (query) => contents(query, database))
  // Readers must catch up completely.
  const shown = sessions.snapshots.length
  await until(
    'all readers have all rows',
    async () => {
      const recent = await readerCounts(home, database)
      const all = [...ledger.values()].reduce((sum, entries) => sum + entries.size, 0)
      return recent.every((count) => count === all)
    },
    OUTAGE_MS_MAX,
  )
  await until('two more snapshots', () => sessions.snapshots.length > shown + 1, OUTAGE_MS_MAX)
  await sessions.stop()
  const { snapshots } = sessions
  const of = (role: string) => countSnapshots(sessions, role)
  const count = (outcome: string) => countOutcomes(load, outcome)
  const found = await writers(home, database)
  const check = await home.borealis('volume', 'check', CLUSTER)
  const problems = [
    ...finalProblems(load.authors, ledger),
    ...snapshotProblems(snapshots, ledger, TOTAL_BALANCE),
    ...sessions.problems,
    ...sessions.listProblems(lists),
    ...listAppendAnomalies(load.transactions, lists).map(({ name, text }) => `${name}: ${text}`),
    ...(await onWriter(home, database, accountProblems)),
    ...(await onWriter(home, database, (query) => database.checkTables(query, home))),
    ...(found.length === 1 ? [] : [`expected one writer, found: ${found.join(', ') || 'none'}`]),
    ...(check.status === 0 ? [] : [`volume check: ${check.output}`]),
  ]
  return {
    seed: options.seed,
    events: events.counts,
    refusals: [...new Set(events.refusals)],
    committed: count('committed'),
    unknown: count('unknown'),
    failed: count('failed'),
    snapshots: { writer: of('writer'), reader: of('reader'), sessions: sessions.sessions },
    pauseMsMax: Math.round(load.pauseMsMax),
    problems:
      problems.length > PROBLEMS_SHOWN ? [...problems.slice(0, PROBLEMS_SHOWN), `${problems.length} in all`] : problems,
  }
}

async function readerCounts(home: RegionHome, database: ChaosDatabase): Promise<number[]> {
  const answers = await askInstances(home, database, 'SELECT count(*) AS count FROM ledger', 'reader')
  return answers.map(({ row }) => Number(row?.count))
}

/** Checks that a run had enough events, commits and snapshots to be a test. */
export function assertEnoughActivity({ committed, snapshots, events }: ChaosReport): void {
  assert(countAll(events) >= EVENTS_MIN, `only ${JSON.stringify(events)}`)
  assert(committed > FEW.commits, `only ${committed} commits`)
  assert(Math.min(snapshots.reader, snapshots.writer) > FEW.snapshots, `only ${JSON.stringify(snapshots)} snapshots`)
}
