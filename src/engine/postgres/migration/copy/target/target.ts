/** The cluster that an import fills, and what the import's sessions share. */
import { loggable } from '../../../../../system/log-line.ts'
import type { Finding, LocalServer, StepContext } from '../../../../interface/migration.ts'
import { type PostgresVersion, selectVersion } from '../../../versions/versions.ts'
import { type Session, withLocal } from '../../connection/sessions.ts'
import type { Command } from '../script/actions.ts'
import { MasterSession } from './master-session.ts'

/** The findings are stored with the import. The cluster's log has every refused statement. */
const NOTES_MAX = 200
const PROGRESS_INTERVAL_MS = 200

export interface DeferredCommand extends Command {
  readonly database: string
  readonly encoding: string
}

export class Target {
  readonly server: LocalServer
  readonly version: PostgresVersion
  readonly master: string
  readonly jobs: number
  readonly signal: AbortSignal
  readonly deferred: Readonly<Record<'database' | 'cluster', DeferredCommand[]>> = { database: [], cluster: [] }
  /** The roles that are to become members of the master user. */
  readonly masterMembers = new Set<string>()
  /** The roles whose attributes a script has named, and whether those include `SUPERUSER` or `BYPASSRLS`. */
  readonly bypassesRowSecurity = new Map<string, boolean>()
  totalBytes = 0
  readonly #context: StepContext
  readonly #notes = new Map<string, Finding>()
  #unlistedNotes = 0
  #activity = 'creating the schema'
  #doneBytes = 0
  #reportedMs = Number.NEGATIVE_INFINITY

  constructor(server: LocalServer, jobs: number, context: StepContext) {
    this.server = server
    this.version = selectVersion(server.version)
    this.master = server.master.name.toLowerCase()
    this.jobs = jobs
    this.signal = context.signal
    this.#context = context
  }

  connect(database = 'postgres', signal = this.signal): Promise<MasterSession> {
    return MasterSession.open(this.server, database, signal)
  }

  /** Runs SQL of our own. Nothing from a source or a dump may be in it, except for quoted names. */
  asSuperuser<T>(use: (session: Session) => Promise<T>, database = 'postgres'): Promise<T> {
    return withLocal(this.server, database, use, { signal: this.signal })
  }

  note(untrusted: string, remedy?: string): void {
    const text = loggable(untrusted)
    if (this.#notes.size < NOTES_MAX) this.#notes.set(text, { is: 'note', text, ...(remedy && { remedy }) })
    else if (!this.#notes.has(text)) this.#unlistedNotes++
  }

  get findings(): readonly Finding[] {
    const text = `${this.#unlistedNotes} more notes are not listed`
    const rest: Finding[] = this.#unlistedNotes > 0 ? [{ is: 'note', text, remedy: "see the writer's log" }] : []
    return [...this.#notes.values(), ...rest]
  }

  begin(activity: string): void {
    if (activity === this.#activity) return
    this.#activity = activity
    this.#report()
  }

  advance(bytes: number): void {
    this.#doneBytes += bytes
    if (performance.now() - this.#reportedMs >= PROGRESS_INTERVAL_MS) this.#report()
  }

  #report(): void {
    this.#reportedMs = performance.now()
    const doneBytes = this.#doneBytes
    this.#context.onProgress({ activity: this.#activity, doneBytes, totalBytes: Math.max(doneBytes, this.totalBytes) })
  }
}
