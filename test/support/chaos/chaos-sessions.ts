/** Sessions that repeatedly query writer and readers, and record the snapshots that they saw. */

import type { Snapshot } from '../../robustness/checks/snapshots.ts'
import { pause } from '../harness/waiting.ts'
import { isPrefix, type Lists } from '../histories/list-append.ts'
import type { ChaosClient, ChaosDatabase } from './chaos-database.ts'
import type { ChaosLoad } from './chaos-load.ts'
import type { ChaosEndpoint, EndpointNames } from './endpoint-client.ts'

/** The number of latest authors in a snapshot: those that are writing, and some that have just finished. */
const AUTHORS = 24
const LISTS = 12

const RECONNECT_MS = 100
const SNAPSHOT_EVERY_MS = 60
/** A frozen reader must not block the checks of the others. */
const ANSWER_MS_MAX = 10_000

export class ChaosSessions {
  readonly #database: ChaosDatabase
  readonly #names: EndpointNames
  readonly #load: ChaosLoad
  readonly snapshots: Snapshot[] = []
  readonly problems: string[] = []
  /** The longest version of each list that any session saw. */
  readonly #lists = new Map<number, readonly number[]>()
  #sessions = 0
  #isStopped = false
  #running: Promise<unknown> = Promise.resolve()

  constructor(database: ChaosDatabase, names: EndpointNames, load: ChaosLoad) {
    this.#database = database
    this.#names = names
    this.#load = load
  }

  get sessions(): number {
    return this.#sessions
  }

  start(): void {
    this.#running = Promise.all(this.#names.endpoints.map((endpoint) => this.#readSnapshots(endpoint)))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  async #readSnapshots(endpoint: ChaosEndpoint): Promise<void> {
    while (!this.#isStopped) {
      const client = await this.#connect(endpoint).catch(() => undefined)
      if (client !== undefined) {
        await this.#session(client).catch(() => {})
        client.drop()
      }
      await pause(RECONNECT_MS)
    }
  }

  async #connect(endpoint: ChaosEndpoint): Promise<ChaosClient> {
    return this.#database.connect(this.#names.login(endpoint, ANSWER_MS_MAX))
  }

  async #session(client: ChaosClient): Promise<void> {
    const session = ++this.#sessions
    const lengths = new Map<number, number>()
    while (!this.#isStopped) {
      const acknowledged = this.#load.acknowledged()
      const { isReader, balance, authors, lists } = await client.see(AUTHORS, LISTS)
      this.snapshots.push({
        session,
        role: isReader ? 'reader' : 'writer',
        from: authors.length < AUTHORS ? 0 : (authors[0]?.[0] ?? 0),
        authors: Int32Array.from(authors.flat()),
        acknowledged,
        balance,
      })
      for (const [key, items] of lists) this.#checkList(session, key, items, lengths)
      await pause(SNAPSHOT_EVERY_MS)
    }
  }

  #checkList(session: number, key: number, items: readonly number[], lengths: Map<number, number>): void {
    const longest = this.#lists.get(key) ?? []
    if (!isPrefix(items, longest)) {
      if (!isPrefix(longest, items))
        this.problems.push(`session ${session} saw ${items} in list ${key}, another session saw ${longest}`)
      this.#lists.set(key, items)
    }
    if (items.length < (lengths.get(key) ?? 0))
      this.problems.push(`session ${session} saw ${lengths.get(key)} items of list ${key}, and then ${items.length}`)
    lengths.set(key, items.length)
  }

  /** Everything that a session saw must exist at the end. */
  listProblems(final: Lists): string[] {
    return [...this.#lists]
      .filter(([key, items]) => !isPrefix(items, final.get(key) ?? []))
      .map(([key, items]) => `a session saw ${items} in list ${key}, which is ${final.get(key)} at the end`)
  }
}
