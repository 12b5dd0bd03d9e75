/** Sends the actions that run submitted jobs. Every processor has a runner, so a job outlives the one that has submitted it. */
import type { SqlConnection } from '../interface/catalog-hooks.ts'
import type { ActionResults, Submitter } from './actions.ts'

export interface JobRunnerDependencies {
  readonly processor: Submitter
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

  constructor(dependencies: JobRunnerDependencies) {
    this.#dependencies = dependencies
  }

  /** Runs all submitted jobs in the background. After a failure, the next poll tries again. */
  wake(): void {
    if (this.#state !== 'idle') return
    this.#state = 'running'
    this.#runAll()
      .catch((error: Error) => {
        if (this.#state !== 'closed') this.#dependencies.log(`a job was not started: ${error.message}`)
      })
      .finally(() => {
        if (this.#state === 'running') this.#state = 'idle'
      })
  }

  close(): void {
    this.#state = 'closed'
    clearInterval(this.#timer)
  }

  async #runAll(): Promise<void> {
    const { processor, results, connection } = this.#dependencies
    while (this.#state === 'running' && (await connection.query(SUBMITTED)).length > 0) {
      // If another processor builds the index after this snapshot, the adjudicator refuses the second action.
      const snapshot = await processor.catchUp()
      const [[jobId, type] = []] = await connection.query(SUBMITTED)
      if (typeof jobId !== 'string') return
      const action = { kind: 'run-job', jobId, time: new Date().toISOString() } as const
      // Transactions that began before a unique index existed lack its keys.
      await results.run(action, type === 'INDEX_BUILD', (additions) => processor.submit(snapshot, additions))
    }
  }
}
