/** The services of the catalog for the sessions of a processor: logins, DDL, and the requests of their backends. */
import type { PostgresAddress } from '../interface/server-options.ts'
import type { TransactionConnection } from '../interface/transaction.ts'
import { BackendConnection } from '../processor/backend-connection.ts'
import { CONNECTION_SETTINGS } from '../processor/postgres-settings.ts'
import { sqlError } from '../rules/errors.ts'
import type { ActionResults, Submitter } from './actions.ts'
import { type DdlRequest, Definitions, type PreparedDdl } from './definitions.ts'
import { newIdentifier } from './identifier.ts'
import { JobRunner } from './job-runner.ts'
import { type RequestHandler, RequestServer } from './request-server.ts'
import { SequenceSession } from './sequence-session.ts'

export interface ServiceOptions {
  readonly processor: Submitter
  readonly postgres: PostgresAddress
  readonly log?: (line: string) => void
}

/** The state that the applier's hooks keep for the services. */
export interface AppliedState {
  readonly results: ActionResults
  /** The number of `setval` calls that were applied, by the OID of the sequence. */
  readonly sequenceResets: ReadonlyMap<string, number>
}

/** Commits of this connection must flush the WAL. */
const SETTINGS = { ...CONNECTION_SETTINGS, synchronous_commit: 'local' }

const MAY_LOG_IN = `
SELECT FROM pg_dsql.role_mappings JOIN pg_authid ON pg_authid.oid = role
  WHERE rolname::text = $1 AND rolcanlogin AND arn IN (SELECT json_array_elements_text($2))`

export class CatalogServices {
  readonly #connection: BackendConnection
  readonly #requests: RequestServer
  readonly #jobs: JobRunner
  readonly #definitions: Definitions

  private constructor(options: ServiceOptions, applied: AppliedState, connection: BackendConnection) {
    const { processor, postgres, log = () => {} } = options
    const { results, sequenceResets } = applied
    this.#connection = connection
    this.#jobs = new JobRunner({ processor, postgres, results, connection, log })
    this.#definitions = new Definitions({ processor, postgres, results, onJobSubmitted: () => this.#jobs.wake() })
    this.#requests = new RequestServer(() =>
      this.#handler(
        new SequenceSession({
          submit: (action) => results.submit(processor, action),
          resetCount: (oid) => sequenceResets.get(oid) ?? 0,
        }),
      ),
    )
  }

  static async start(options: ServiceOptions, applied: AppliedState): Promise<CatalogServices> {
    let services: CatalogServices | undefined
    // The connection only ends with PostgreSQL, and then the processor ends too.
    const connection = await BackendConnection.open(options.postgres, SETTINGS, () => services?.close())
    services = new CatalogServices(options, applied, connection)
    try {
      const address = await services.#requests.listen()
      await connection.query('DELETE FROM pg_dsql.request_server')
      await connection.query('INSERT INTO pg_dsql.request_server VALUES ($1)', [address])
    } catch (error) {
      services.close()
      throw error
    }
    services.#jobs.wake()
    return services
  }

  /** Tells whether `AWS IAM GRANT` has mapped one of the principals to a role. */
  async mayLogIn(role: string, principalArns: readonly string[]): Promise<boolean> {
    return (await this.#connection.query(MAY_LOG_IN, [role, JSON.stringify(principalArns)])).length > 0
  }

  /**
   * Checks DDL and prepares its commit. Later statements of the transaction do not see its effect.
   * @param connection the client's backend in its transaction, from which only roles and settings are read
   * @throws BackendError as PostgreSQL would for the statement
   */
  define(request: DdlRequest, connection: TransactionConnection): Promise<PreparedDdl> {
    return this.#definitions.prepare(request, connection)
  }

  close(): void {
    this.#jobs.close()
    this.#definitions.close()
    this.#requests.close()
    this.#connection.close()
  }

  #handler(sequences: SequenceSession): RequestHandler {
    const sessionId = newIdentifier()
    return ([kind, ...values]) => {
      const [first = '', name = '', third = '', fourth = ''] = values
      const sequence = { oid: first, name }
      switch (kind) {
        case 'nextval':
          return sequences.nextval(sequence, third, fourth)
        case 'setval':
          return sequences.setval(sequence, third, fourth === 'true')
        case 'currval':
          return sequences.currval(sequence)
        case 'lastval':
          return sequences.lastval()
        case 'job':
          return this.#jobStatus(first)
        case 'session':
          return sessionId
        case 'flush':
          return this.#connection.query('SELECT FROM pg_dsql.wal_flush FOR KEY SHARE').then(() => 'flushed')
        default:
          throw sqlError('08P01', 'unknown request')
      }
    }
  }

  async #jobStatus(jobId: string): Promise<string> {
    const [[status] = []] = await this.#connection.query('SELECT status FROM pg_dsql.jobs WHERE job_id = $1', [jobId])
    if (typeof status !== 'string') throw sqlError('42704', 'the job does not exist')
    return status
  }
}
