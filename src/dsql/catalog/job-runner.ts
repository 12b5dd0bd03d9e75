/** Sends the actions that run submitted jobs. Every processor has a runner, so a job outlives the one that has submitted it. */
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

const SUBMITTED = `SELECT job_id, job_type FROM pg_dsql.jobs WHERE status = 'submitted' ORDER BY start_time, job_id LIMIT 1`

export class JobRunner {
  readonly #dependencies: JobRunnerDependencies
  readonly #timer = setInterval(() => this.wake(), POLL_MS).unref()
  #state: 'idle' | 'running' | 'closed' = 'idle'
  #validating: BackendConnection | undefined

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
    this.#validating?.close()
  }

  async #runAll(): Promise<void> {
    const { processor, results, connection } = this.#dependencies
    while (this.#state === 'running' && (await connection.query(SUBMITTED)).length > 0) {
      // If another processor builds the index after this snapshot, the adjudicator refuses the second action.
      const snapshot = await processor.catchUp()
      const [[jobId, type] = []] = await connection.query(SUBMITTED)
      if (typeof jobId !== 'string') return
      const isIndex = type === 'INDEX_BUILD'
      const validated = isIndex ? {} : { validation: { failure: await this.#validate(jobId) } }
      const action = { kind: 'run-job', jobId, time: new Date().toISOString(), ...validated } as const
      // An index changes the schema, because transactions that began before it existed lack its keys.
      if (isIndex) await results.run(action, true, (additions) => processor.submit(snapshot, additions))
      else await results.submit(processor, action)
    }
  }

  /** Validates a constraint beside the applier, and rolls that back. @returns why the constraint does not hold, or null */
  async #validate(jobId: string): Promise<string | null> {
    const settings = { ...CONNECTION_SETTINGS, application_name: jobId }
    const connection = await BackendConnection.open(this.#dependencies.postgres, settings, () => {})
    this.#validating = connection
    try {
      await connection.query('BEGIN')
      const [[failure = null] = []] = await connection.query('SELECT pg_dsql.work_on_job($1)', [jobId])
      await connection.query('ROLLBACK')
      return failure
    } finally {
      connection.close()
    }
  }
}
