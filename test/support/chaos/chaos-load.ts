/**
 * Clients that write through the writer endpoint without pause and record the outcome of each transaction. Some append
 * entries to a ledger, some of which are transfers between accounts. Others read lists and append to them in serializable
 * transactions.
 */
import type { Random } from '../../../sim/random.ts'
import { Author } from '../../robustness/checks/snapshots.ts'
import { afterChange, pause, until } from '../harness/waiting.ts'
import type { Operation, Transaction } from '../histories/list-append.ts'
import type { ChaosClient, ChaosDatabase } from './chaos-database.ts'
import type { EndpointNames } from './endpoint-client.ts'

export const ACCOUNTS = 20
export const ACCOUNT_BALANCE = 1000
export const TOTAL_BALANCE = ACCOUNTS * ACCOUNT_BALANCE

/** Checks of a snapshot count the entries of each author, so their number is limited. */
const ENTRIES_MAX = 200
/** The number of lists in use, and their maximum length. Few lists make transactions conflict. */
const LISTS = 5
const LIST_LENGTH = 30
const OPERATIONS_MAX = 4
const RECONNECT_MS = 50
/** Some clients time out early, and reconnect while the server is still processing their query. */
const ANSWER_MS = { min: 1000, max: 15_000 }
const PAUSE_MS_MAX = 20

export interface LoadClients {
  readonly appenders: number
  readonly payers: number
  readonly listWriters: number
}

/** The outcome as the client knows it. After `unknown`, the client must reconnect. */
type Outcome = 'committed' | 'failed' | 'unknown'

export class ChaosLoad {
  readonly #database: ChaosDatabase
  readonly #names: EndpointNames
  readonly #random: Random
  readonly #clients: LoadClients
  readonly authors: Author[] = []
  readonly #writing = new Set<Author>()
  readonly transactions: Transaction[] = []
  #isStopped = false
  #running: Promise<unknown> = Promise.resolve()
  #lastList = LISTS - 1
  readonly #lists: { key: number; next: number }[] = Array.from({ length: LISTS }, (_, key) => ({ key, next: 1 }))
  #lastWriteMs = 0
  writes = 0
  /** The longest time without a committed transaction. */
  pauseMsMax = 0

  constructor(database: ChaosDatabase, names: EndpointNames, random: Random, clients: LoadClients) {
    this.#database = database
    this.#names = names
    this.#random = random
    this.#clients = clients
  }

  start(): void {
    const { appenders, payers, listWriters } = this.#clients
    this.#lastWriteMs = performance.now()
    const many = (count: number, run: (random: Random) => Promise<void>, name: string) =>
      Array.from({ length: count }, (_, i) => run(this.#random.fork(`${name} ${i}`)))
    this.#running = Promise.all([
      ...many(appenders, (random) => this.#author(random, false), 'appender'),
      ...many(payers, (random) => this.#author(random, true), 'payer'),
      ...many(listWriters, (random) => this.#listWriter(random), 'list writer'),
    ])
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  /** Resolves when `count` more transactions have been acknowledged. */
  progress(count: number, deadlineMs: number): Promise<unknown> {
    const wanted = this.writes + count
    return until(`${count} more writes`, () => this.writes >= wanted, deadlineMs)
  }

  /** Pairs: each author that is writing now, and its last acknowledged entry. */
  acknowledged(): Int32Array {
    const acknowledged = [...this.#writing].filter(({ acknowledged }) => acknowledged >= 0)
    return Int32Array.from(acknowledged.flatMap(({ id, acknowledged }) => [id, acknowledged]))
  }

  #countWrite(): void {
    const nowMs = performance.now()
    this.pauseMsMax = Math.max(this.pauseMsMax, nowMs - this.#lastWriteMs)
    this.#lastWriteMs = nowMs
    this.writes++
  }

  async #connect(answerMs: number): Promise<ChaosClient> {
    return this.#database.connect(this.#names.login(this.#names.the('writer'), answerMs))
  }

  /** Calls `work` repeatedly until the load stops, with a new connection whenever `work` returns `unknown`. */
  async #withConnections(random: Random, work: (client: ChaosClient) => Promise<Outcome>): Promise<void> {
    while (!this.#isStopped) {
      const answerMs = random.between(ANSWER_MS.min, ANSWER_MS.max)
      const client = await this.#connect(answerMs).catch(() => undefined)
      if (client === undefined) {
        await pause(RECONNECT_MS)
        continue
      }
      while (!this.#isStopped) {
        const outcome = await work(client)
        if (outcome === 'committed') this.#countWrite()
        if (outcome === 'unknown') break
        await pause(random.below(PAUSE_MS_MAX))
        await afterChange()
      }
      client.drop()
    }
  }

  /** @param sent whether COMMIT was sent, so that the server may have committed without an acknowledgement */
  #outcomeOf(error: unknown, sent: boolean): { readonly outcome: Outcome; readonly mustReconnect: boolean } {
    if (!this.#database.isRefusal(error)) return { outcome: sent ? 'unknown' : 'failed', mustReconnect: true }
    return { outcome: 'failed', mustReconnect: this.#database.isReadOnly(error) }
  }

  // -------------------------------------------------------------- ledger

  async #author(random: Random, pays: boolean): Promise<void> {
    let author: Author | undefined
    await this.#withConnections(random, async (client) => {
      if (author === undefined || author.outcomes.length >= ENTRIES_MAX || author.outcomes.at(-1) === 'unknown') {
        if (author !== undefined) this.#writing.delete(author)
        author = new Author(this.authors.length)
        this.authors.push(author)
        this.#writing.add(author)
      }
      const entry = author.begin()
      const { outcome, mustReconnect } = pays
        ? await this.#pay(client, random, author.id, entry)
        : await this.#append(client, author.id, entry)
      author.settle(entry, outcome)
      return mustReconnect ? 'unknown' : outcome
    })
  }

  async #append(client: ChaosClient, author: number, entry: number) {
    try {
      await client.addEntry(author, entry)
      return { outcome: 'committed', mustReconnect: false } as const
    } catch (error) {
      return this.#outcomeOf(error, true)
    }
  }

  async #pay(client: ChaosClient, random: Random, author: number, entry: number) {
    const [debtor = 0, creditor = 0] = random.shuffled(Array.from({ length: ACCOUNTS }, (_, i) => i))
    const amount = random.between(1, 50)
    const rollsBack = random.chance(0.1)
    return this.#transaction(client, undefined, rollsBack, async () => {
      await client.changeBalance(debtor, -amount)
      await client.changeBalance(creditor, amount)
      await client.addEntry(author, entry, { debtor, creditor, amount })
    })
  }

  /** A transaction that fails before COMMIT was sent is rolled back. */
  async #transaction(
    client: ChaosClient,
    isolation: 'serializable' | undefined,
    rollsBack: boolean,
    work: () => Promise<void>,
  ) {
    let sent = false
    try {
      await client.begin(isolation)
      await work()
      sent = !rollsBack
      if (rollsBack) await client.rollback()
      const isCommitted = !rollsBack && (await client.commit())
      return { outcome: isCommitted ? 'committed' : 'failed', mustReconnect: false } as const
    } catch (error) {
      const { outcome, mustReconnect } = this.#outcomeOf(error, sent)
      if (mustReconnect) return { outcome, mustReconnect }
      // If ROLLBACK fails, the connection is unusable.
      const isEnded = await client.rollback().then(
        () => false,
        () => true,
      )
      return { outcome, mustReconnect: isEnded }
    }
  }

  // -------------------------------------------------------------- lists

  async #listWriter(random: Random): Promise<void> {
    await this.#withConnections(random, async (client) => {
      const id = this.transactions.length
      const operations: Operation[] = []
      // Reserves the transaction's position now; its operations are added when it has ended.
      this.transactions.push({ id, outcome: 'unknown', operations })
      const { outcome, mustReconnect } = await this.#transaction(
        client,
        'serializable',
        random.chance(0.05),
        async () => {
          for (let i = random.between(1, OPERATIONS_MAX); i > 0; i--)
            await this.#addOperation(client, random, operations)
        },
      )
      this.transactions[id] = { id, outcome, operations }
      return mustReconnect ? 'unknown' : outcome
    })
  }

  async #addOperation(client: ChaosClient, random: Random, operations: Operation[]): Promise<void> {
    const at = random.below(LISTS)
    const list = this.#lists[at]!
    const { key } = list
    if (random.chance(0.5)) {
      operations.push({ kind: 'read', key, values: await client.readList(key) })
      return
    }
    const value = list.next++
    if (value >= LIST_LENGTH) this.#lists[at] = { key: ++this.#lastList, next: 1 }
    operations.push({ kind: 'append', key, value })
    await client.appendToList(key, value)
  }
}
