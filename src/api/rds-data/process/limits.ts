/** The limits of the Data API (docs/use/data-api.md). */
const MIB = 1 << 20

export interface TimeLimits {
  readonly callMs: number
  readonly transactionIdleMs: number
  /** Also for statements that continue after their call. */
  readonly transactionMs: number
  /** How long a call waits for a writer that accepts its connection. */
  readonly writerWaitMs: number
  /** How long a cancelled statement may take to end before its connection is closed. */
  readonly cancelMs: number
  readonly sessionIdleMs: number
  readonly sessionAgeMs: number
}

export const TIME_LIMITS: TimeLimits = {
  // The first three are AWS's.
  callMs: 45_000,
  transactionIdleMs: 3 * 60_000,
  transactionMs: 24 * 3_600_000,
  // Longer than a failover, and short enough for the repetitions of SDKs.
  writerWaitMs: 10_000,
  cancelMs: 5000,
  // PostgreSQL's DROP DATABASE waits 5 s for other sessions to end. Open sessions also prevent a pause.
  sessionIdleMs: 3000,
  // Sessions outlive the password and the defaults that they were opened with.
  sessionAgeMs: 60_000,
}

export interface ResponseLimits {
  /** How long the region waits for the response to a call. */
  readonly responseMs: number
  /** How long the process may then take to respond to a ping before it is killed. */
  readonly pingMs: number
}

// The first is longer than a call with the start of a server for an earlier time.
export const RESPONSE_LIMITS: ResponseLimits = { responseMs: 180_000, pingMs: 60_000 }

// AWS's limits of sizes. It also documents 64 KB for a row, but only enforced that for Serverless v1.
export const RESULT_BYTES_MAX = MIB
export const JSON_RESULT_BYTES_MAX = 10 * MIB
export const CHARS_MAX = { resourceArn: 570, secretArn: 570, sql: 65_536, database: 64, transactionId: 192 } as const

/** More than anybody reads in an editor. The limit of bytes applies as well. */
export const ROWS_MAX = 100_000
export const STATEMENT_ID_CHARS_MAX = 128

/** Further statements outside of transactions wait, so that a burst of calls does not use up the server's connections. */
export const STATEMENTS_PER_SERVER = 32
export const TRANSACTIONS_PER_ACCOUNT = 500

/** The calls that the region keeps, and the bytes of their requests. */
export const CALLS_MAX = 2000
export const REQUEST_BYTES_HELD_MAX = 256 * MIB

/** A request of 4 MiB whose parameter sets each have a parameter has fewer: scalars, lists and structures. */
export const REQUEST_VALUES_MAX = 550_000
/** The parameters of one execution, counted once for each placeholder that the engine needs for them. */
export const BOUND_BYTES_MAX = 16 * MIB

/** Estimates the heap that a request takes when it is parsed and converted. */
export const requestMemoryBytes = (bytes: number, values: number): number => Math.max(10 * bytes, 150 * values)
/** The memory for large requests in progress. Further ones wait. */
export const REQUEST_MEMORY_BYTES = 320 * MIB
/** Slow calls of one account leave room for the largest request of another. */
export const ACCOUNT_REQUEST_MEMORY_BYTES = 240 * MIB
/** Smaller requests never wait: a commit may be what the large ones are waiting for. `CALLS_MAX` of them take 313 MiB. */
export const SMALL_REQUEST_MEMORY_BYTES = 160 << 10
/** The memory for the rows of all results in progress. */
export const RESULT_MEMORY_BYTES = 256 * MIB
/** The process ends if the limits above should not keep it below this. */
export const HEAP_MIB = 1024
