/** What the endpoint of a processor needs from the region, the commit path and the catalog. */
import type { SecureContext } from 'node:tls'
import type { Additions } from '../interface/catalog-hooks.ts'
import type { TransactionConnection, TransactionProcessor } from '../interface/transaction.ts'
import type { Limits } from '../rules/limits.ts'
import type { Definition } from '../rules/statement.ts'

export interface Login {
  readonly user: string
  readonly token: string
  /** The name that the client has sent in its TLS handshake. Clients that connect to an address send none. */
  readonly serverName: string | undefined
}

/** The reason of a refusal is shown to the client. */
export type LoginDecision = { readonly refusal: string } | { readonly principalArns: readonly string[] }

export interface DefinitionResult {
  /** Passed to the transaction's `commit`, unless a savepoint rolls the statement back. */
  readonly additions?: Additions
  /** The only row of a statement with `ASYNC`. */
  readonly jobId?: string
}

export interface SessionCatalog {
  /** Whether a role other than `admin` is mapped to one of the principals. The processor has caught up before. */
  mayLogIn(role: string, principalArns: readonly string[]): Promise<boolean>
  /**
   * Runs DDL in the client's transaction, which has no other DDL or DML.
   * @param connection the client's backend; each query is one statement, and its errors reach the client
   */
  define(
    definition: Definition & { readonly text: string },
    connection: TransactionConnection,
  ): Promise<DefinitionResult>
}

export interface EndpointOptions {
  readonly processor: Pick<TransactionProcessor, 'begin' | 'catchUp'>
  readonly catalog: SessionCatalog
  /** The socket of the processor's PostgreSQL, which lets this process log in as any role. */
  readonly socketPath: string
  /** Called for each connection, because certificates are renewed. */
  readonly secureContext: () => SecureContext
  /** Checks the token: its signature, expiry and host, and the right `dsql:DbConnectAdmin` for `admin`, else `dsql:DbConnect`. */
  readonly checkLogin: (login: Login) => Promise<LoginDecision>
  /** Limits below those of the service, such as the `sessions` for which the processor has room. */
  readonly limits?: Partial<Limits>
  readonly log?: (line: string) => void
}
