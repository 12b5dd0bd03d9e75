/**
 * The limits of Aurora DSQL. With `errors.ts` and `dialect.ts`, this is the one table of what AWS's service accepts; no other
 * file states such a rule. The service changes every few weeks: compare all three with AWS's user guide, then set the date.
 */

/** The day on which the rules were last compared with AWS's documents. */
export const RULES_DATE = '2026-12-26'

const KIB = 1024
const MIB = 1024 * KIB

export const LIMITS = {
  transactionRows: 3000,
  transactionBytes: 10 * MIB,
  transactionAgeMs: 300_000,

  rowBytes: 2 * MIB,
  columnBytes: MIB,
  /** All columns of a primary key, or of another index, together. */
  keyBytes: KIB,
  keyColumns: 8,
  tableColumns: 255,
  tableIndexes: 24,

  schemas: 10,
  tables: 1000,
  views: 5000,
  viewDefinitionBytes: 2 * MIB,
  /** A sequence caches one value, or at least this many. */
  sequenceCacheMin: 65_536,

  sessions: 10_000,
  sessionAgeMs: 3_600_000,
  newSessionsPerSecond: 100,
  newSessionsBurst: 1000,
  /** One message of PostgreSQL's protocol from a client. */
  messageBytes: 10 * MIB,
  tokenValiditySeconds: 7 * 24 * 3600,
} as const

export type Limits = { readonly [Name in keyof typeof LIMITS]: number }

/** The only database of a cluster. */
export const DATABASE = 'postgres'
/** The role that logs in with `dsql:DbConnectAdmin`. */
export const ADMIN_ROLE = 'admin'
/** The result of `version()`. */
export const VERSION_TEXT = 'PostgreSQL 16'
