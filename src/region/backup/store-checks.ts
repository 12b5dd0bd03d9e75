/** Lets all hosts check the backup store: any of them may become the active manager, or run a restored instance. */

import type { DatabaseSync } from 'node:sqlite'
import { STORE_REGIONS_MAX, type StoreAccess } from '../../host/interface/backup-operations.ts'
import type { Machines } from '../../host/machines.ts'
import { accountDatabase, accountId, recordedRegion } from '../../records/accounts/account.ts'
import { eventText } from '../../records/events/event-catalog.ts'
import { recordEvent } from '../../records/events/event-log.ts'
import { arnOf } from '../../records/names/arn.ts'
import { loggable } from '../../system/log-line.ts'
import { list, record, text } from '../../system/text/json-fields.ts'
import { messageOf } from '../../system/user-error.ts'
import type { StoreCheck } from '../messages/backup-messages.ts'

export interface StoreChecksOptions {
  readonly database: DatabaseSync
  readonly machines: Machines
  /** The unique part of the region's endpoint names. */
  readonly region: string
  /** Whether the region has a backup store. Without one, nothing is checked. */
  readonly isConfigured: boolean
  readonly say: (line: string) => void
}

const CHECK_EVERY_MS = 60_000
/** The first check waits for the failovers of a takeover, and for the region's first claim of its store. */
const FIRST_CHECK_MS = 15_000

/**
 * Judges the result of a host's check.
 * @param access a `StoreAccess` @returns null if the host can use the region's store @throws SystemError `InvalidField`
 */
export function storeProblem(access: unknown, region: string): string | null {
  const { problem, regions } = record(access, 'backupStore')
  if (problem !== null) return loggable(text(problem, 'backupStore.problem'))
  const found = list(regions, 'backupStore.regions', text)
  if (found.includes(region)) return null
  return found.length >= STORE_REGIONS_MAX
    ? `at most ${STORE_REGIONS_MAX} regions can share a backup store`
    : 'it has no backups of this region: all hosts must reach the same bucket, or mount the same directory'
}

export class StoreChecks {
  readonly #options: StoreChecksOptions
  /** The last result of each host since its agent has connected. */
  readonly #problems = new Map<string, string | null>()
  #timer: NodeJS.Timeout | undefined
  #dueMs = Number.POSITIVE_INFINITY
  #isRunning = false

  constructor(options: StoreChecksOptions) {
    this.#options = options
    // The hosts whose failure was reported. The next manager reports their recovery.
    options.database.exec(
      'CREATE TABLE IF NOT EXISTS backup_failing_host (host TEXT PRIMARY KEY) STRICT, WITHOUT ROWID',
    )
    options.machines.subscribe((host, { event }) => {
      if (event === 'state' || event === 'silent') this.#problems.delete(host)
      // It may have restarted with other settings.
      if (event === 'state' && this.#isRunning) this.#checkWithin(FIRST_CHECK_MS)
    })
  }

  start(): void {
    if (!this.#options.isConfigured) return
    this.#isRunning = true
    this.#checkWithin(FIRST_CHECK_MS)
  }

  stop(): void {
    this.#isRunning = false
    clearTimeout(this.#timer)
  }

  #checkWithin(ms: number): void {
    if (performance.now() + ms >= this.#dueMs) return
    this.#dueMs = performance.now() + ms
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#dueMs = Number.POSITIVE_INFINITY
      this.#checkWithin(CHECK_EVERY_MS)
      this.checkAll().catch((error: unknown) => this.#options.say(`checking the backup store: ${messageOf(error)}`))
    }, ms).unref()
  }

  /** The last results. Empty in a region without a backup store. */
  results(): StoreCheck[] {
    if (!this.#options.isConfigured) return []
    return this.#options.machines.list().map(({ name: host }) => {
      const problem = this.#problems.get(host)
      return {
        host,
        state: problem === undefined ? 'unchecked' : problem === null ? 'ok' : 'failed',
        problem: problem ?? null,
      }
    })
  }

  async checkAll(): Promise<StoreCheck[]> {
    await Promise.all(this.#options.machines.list().map(({ name }) => this.#check(name)))
    return this.results()
  }

  async #check(host: string): Promise<void> {
    const { machines, database, region } = this.#options
    // An agent that is unresponsive, or of an earlier version, says nothing about the store.
    const access: StoreAccess | undefined = await machines
      .agent(host)
      .request('checkBackupStore', {})
      .catch(() => undefined)
    if (!this.#isRunning) return
    if (access === undefined) return void this.#problems.delete(host)
    const problem = storeProblem(access, region)
    this.#problems.set(host, problem)
    const change =
      problem === null
        ? 'DELETE FROM backup_failing_host WHERE host = ?'
        : 'INSERT OR IGNORE INTO backup_failing_host VALUES (?)'
    if (database.prepare(change).run(host).changes > 0) this.#report(host, problem)
  }

  /** Only the first account sees the event, as it names a host and the store. */
  #report(host: string, problem: string | null): void {
    const { database, say } = this.#options
    const kind = problem === null ? 'backupStoreRecovered' : 'backupStoreFailed'
    const details = { host, reason: problem ?? '' }
    const arn = arnOf({ region: recordedRegion(database), account: accountId(database) }, 'host', host)
    recordEvent(accountDatabase(database, undefined), Date.now(), kind, { name: host, arn }, details)
    say(eventText(kind, details))
  }
}
