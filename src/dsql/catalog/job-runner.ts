/** Sends the actions that run submitted jobs. Every processor has a runner, so a job outlives the one that has submitted it. */
import { BackendError } from '../../engine/postgres/wire/errors.ts'
import type { SqlConnection } from '../interface/catalog-hooks.ts'
import type { PostgresAddress } from '../interface/server-options.ts'
import { BackendConnection } from '../processor/backend-connection.ts'
import { CONNECTION_SETTINGS } from '../processor/postgres-settings.ts'
import type { ActionResults, Submitter } from './actions.ts'

export interface JobRunnerDependencies {
  readonly processor: Submitter
  readonly postgres: PostgresAddress
  readonly results: ActionResults
  readonly connection: SqlConnection
  readonly log: (line: string) => void
}

/** The time after which a job whose processor has ended is taken over. */
const POLL_MS = 5000

/** The number of checks of a job that may be interrupted, by whatever error, before the job fails. */
const CHECK_TRIES = 3

const IS_SUBMITTED = `SELECT FROM pg_dsql.jobs WHERE status = 'submitted' AND job_id = $1`
const SUBMITTED = `SELECT job_id, job_type FROM pg_dsql.jobs WHERE status = 'submitted' ORDER BY start_time, job_id LIMIT 1`

export class JobRunner {
  readonly #dependencies: JobRunnerDependencies
  readonly #timer = setInterval(() => this.wake(), POLL_MS).unref()
  #state: 'idle' | 'running' | 'closed' = 'idle'
  #checking: BackendConnection | undefined
  #interrupted = { jobId: '', count: 0 }

  constructor(dependencies: JobRunnerDependencies) {
    this.#dependencies = dependencies
  }

  /** Runs all submitted jobs in the background. After a failure, the next poll tries again. */
  wake(): void {
    if (this.#state !== 'idle') return
    this.#state = 'running'
    this.#runAll()
      .catch((error: Error) => {
        if (this.#state !== 'closed') this.#dependencies.log(`a job was interrupted: ${error.message}`)
      })
      .finally(() => {
        if (this.#state === 'running') this.#state = 'idle'
      })
  }

  close(): void {
    this.#state = 'closed'
    clearInterval(this.#timer)
    this.#checking?.close()
  }

  async #runAll(): Promise<void> {
    const { processor, results, connection } = this.#dependencies
    while (this.#state === 'running') {
      const [[jobId, type] = []] = await connection.query(SUBMITTED)
      if (typeof jobId !== 'string') return
      const failure = await this.#check(jobId)
      const action = { kind: 'run-job', jobId, time: new Date().toISOString() } as const
      if (type !== 'INDEX_BUILD' || failure !== null) {
        await results.submit(processor, { ...action, validation: { failure } })
        continue
      }
      // If another processor builds the index after this snapshot, the adjudicator refuses the second action.
      const snapshot = await processor.catchUp()
      if ((await connection.query(IS_SUBMITTED, [jobId])).length === 0) continue
      // An index changes the schema, because transactions that began before it existed lack its keys.
      await results.run({ ...action, checksEntries: true }, true, (additions) => processor.submit(snapshot, additions))
    }
  }

  /** Checks the rows beside the applier, and rolls that back. @returns why the job fails, or null */
  async #check(jobId: string): Promise<string | null> {
    const settings = { ...CONNECTION_SETTINGS, application_name: jobId }
    const connection = await BackendConnection.open(this.#dependencies.postgres, settings, () => {})
    this.#checking = connection
    try {
      await connection.query('BEGIN')
      const [[failure = null] = []] = await connection.query('SELECT pg_dsql.work_on_job($1)', [jobId])
      await connection.query('ROLLBACK')
      return failure
    } catch (error) {
      if (!(error instanceof BackendError)) throw error
      this.#interrupted = { jobId, count: this.#interrupted.jobId === jobId ? this.#interrupted.count + 1 : 1 }
      if (this.#interrupted.count < CHECK_TRIES) throw error
      return `interrupted ${CHECK_TRIES} times, last with SQLSTATE ${error.code}`
    } finally {
      connection.close()
    }
  }
}
