/** Sessions that the Data API opens for users of a database. They have the rights of that user, and no others. */
import { CodedError } from '../../system/coded-error.ts'

export interface SessionLogin {
  /** An address, which is reached with TLS, or the folder with the server's socket. */
  readonly host: string
  readonly port: number
  /** The certificates (PEM) by which the server is verified. */
  readonly authority: string
  readonly user: string
  readonly password: string
  /** null: none. */
  readonly database: string | null
}

/** The types of parameters whose values are text. Numbers are text as well, so that no digit is lost. */
export type TextType = 'string' | 'long' | 'double' | 'decimal' | 'date' | 'time' | 'timestamp' | 'json' | 'uuid'

export type Parameter =
  | { readonly type: 'null' }
  | { readonly type: 'boolean'; readonly value: boolean }
  | { readonly type: 'blob'; readonly value: Buffer }
  | { readonly type: TextType; readonly value: string }

/** One statement with the engine's own placeholders. */
export interface BoundText {
  readonly text: string
  /** The name of each placeholder's parameter. */
  readonly names: readonly string[]
}

/** How the values of a column are returned. Numbers are decimal text. */
export type ValueKind = 'boolean' | 'long' | 'double' | 'decimal' | 'string' | 'blob' | 'unsupported'

export type Scalar = null | boolean | string | Buffer
export type Value = Scalar | readonly Value[]

/** `java.sql.Types`, by which the Data API describes columns. */
export const JDBC = {
  BIT: -7,
  TINYINT: -6,
  BIGINT: -5,
  LONGVARBINARY: -4,
  VARBINARY: -3,
  BINARY: -2,
  LONGVARCHAR: -1,
  NULL: 0,
  CHAR: 1,
  NUMERIC: 2,
  DECIMAL: 3,
  INTEGER: 4,
  SMALLINT: 5,
  REAL: 7,
  DOUBLE: 8,
  VARCHAR: 12,
  DATE: 91,
  TIME: 92,
  TIMESTAMP: 93,
  OTHER: 1111,
  ARRAY: 2003,
} as const

/** The members of AWS's `ColumnMetadata`. */
export interface ColumnMetadata {
  readonly name: string
  readonly label: string
  readonly type: number
  readonly typeName: string
  readonly arrayBaseColumnType: number
  readonly schemaName: string
  readonly tableName: string
  readonly isAutoIncrement: boolean
  readonly isSigned: boolean
  readonly isCurrency: boolean
  readonly isCaseSensitive: boolean
  /** 0: no, 1: yes. */
  readonly nullable: number
  readonly precision: number
  readonly scale: number
}

export interface Column {
  /** The kind of its values, or of their elements if they are arrays. */
  readonly kind: ValueKind
  readonly metadata: ColumnMetadata
}

export interface StatementResult {
  /** null: the statement returns no rows. */
  readonly columns: readonly Column[] | null
  readonly rows: readonly (readonly Value[])[]
  readonly updatedRows: number
  /** The values that an auto-increment column got. */
  readonly generatedKeys: readonly string[]
}

/** Receives the result of a statement. If one of its functions throws, the statement fails with that error. */
export interface ResultReader<Output> {
  /** The engine need not send more rows than this. */
  readonly rowsMax: number | undefined
  /** Whether the metadata must say which tables the columns are from, which may take another query. */
  readonly needsTables: boolean
  /** Whether all values are wanted as the engine prints them. Then every column is of the kind `string`. */
  readonly wantsText: boolean
  /** Decides whether a row is kept, before the next one is read. @param bytes the size of its values */
  admit(bytes: number, columns: number): boolean
  /** Converts the result. Where the engine allows it, this runs before a statement outside of a transaction commits. */
  finish(result: StatementResult): Output
}

export type SessionErrorCode =
  /** No connection was made, or the server accepts none at present. Nothing was run. */
  | 'Unreachable'
  /** The server refused the user, the password or the database. */
  | 'LoginRefused'
  /** The engine reported an error. The message has AWS's format. */
  | 'StatementFailed'
  /** The connection ended during a statement, which may have been committed. */
  | 'ConnectionLost'
  /** A row exceeded `MESSAGE_BYTES_MAX`, and the connection was closed. */
  | 'RowTooLarge'
  | 'SeveralStatements'
  /** The placeholders of a statement do not match its parameters. */
  | 'InvalidPlaceholder'

export class SessionError extends CodedError<SessionErrorCode> {
  override readonly name = 'SessionError'
}

/** The largest row that a session receives. Drivers keep a row in memory before they report its size, which can be 1 GB. */
export const MESSAGE_BYTES_MAX = 4 << 20
/** A server on a busy machine may need seconds for a login. */
export const CONNECT_MS_MAX = 10_000
/** The time for which a closed session lets the server end the connection. A frozen one never does. */
export const GOODBYE_MS_MAX = 100

/** Runs one call at a time. All methods reject with `SessionError`. */
export interface UserSession {
  /** The server's number for the session. */
  readonly id: number
  readonly isOpen: boolean
  /** @param signal cancels the statement, which then fails unless it is too late for that */
  execute<Output>(
    text: string,
    parameters: readonly Parameter[],
    reader: ResultReader<Output>,
    signal: AbortSignal,
  ): Promise<Output>
  /**
   * Runs a statement with each set of parameters, and ignores its rows. Outside of a transaction, all changes are committed, or none.
   * @returns the generated keys of each set
   */
  executeBatch(text: string, sets: Iterable<readonly Parameter[]>, signal: AbortSignal): Promise<string[][]>
  /** Makes all statements part of a transaction until `end`, also those after a COMMIT in SQL. */
  begin(): Promise<void>
  /** @returns whether all statements that have succeeded are committed: not if a later error has aborted the transaction */
  end(how: 'commit' | 'rollback'): Promise<boolean>
  /** Undoes all that statements have changed in the session, such as settings, roles, locks and temporary tables. */
  reset(): Promise<void>
  /** Ends the connection at once. The server rolls back what is not committed. */
  close(): void
}

export interface UserSessions {
  /**
   * Replaces the placeholders `:name`. Values never become part of the text.
   * @param given the names of the parameters @throws SessionError `SeveralStatements`, `InvalidPlaceholder`
   */
  bind(sql: string, given: ReadonlySet<string>): BoundText
  /** @throws SessionError `Unreachable`, `LoginRefused` */
  open(login: SessionLogin): Promise<UserSession>
}
