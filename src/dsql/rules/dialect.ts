/**
 * The SQL that Aurora DSQL accepts, as of `RULES_DATE` in `limits.ts`. Statements, clauses and objects have the names of
 * PostgreSQL's parser. Each list of statements and objects names what is allowed, so that new syntax is refused.
 */
import type { AlterTableType, ObjectType } from 'libpg-query'

const setOf = <Name extends string = string>(...names: readonly NoInfer<Name>[]): ReadonlySet<Name> => new Set(names)

/** Statements that may change rows. They cannot share a transaction with DDL. */
export const WRITING_STATEMENTS = setOf('InsertStmt', 'UpdateStmt', 'DeleteStmt', 'CallStmt', 'DoStmt')

/** Other statements that a processor runs as they are. */
export const QUERY_STATEMENTS = setOf(
  'SelectStmt',
  'ExplainStmt',
  'CopyStmt',
  'VariableShowStmt',
  'VariableSetStmt',
  'ConstraintsSetStmt',
)

/** Statements that change the catalog: one in a transaction. */
export const DDL_STATEMENTS = setOf(
  ...['CreateSchemaStmt', 'CreateStmt', 'AlterTableStmt', 'IndexStmt', 'ViewStmt', 'CreateSeqStmt', 'AlterSeqStmt'],
  ...['CreateDomainStmt', 'AlterDomainStmt', 'CreateFunctionStmt', 'AlterFunctionStmt', 'CreateTrigStmt'],
  ...['CreateStatsStmt', 'AlterStatsStmt', 'VacuumStmt'],
  ...['DropStmt', 'RenameStmt', 'AlterObjectSchemaStmt', 'AlterOwnerStmt', 'CommentStmt'],
  ...['CreateRoleStmt', 'AlterRoleStmt', 'AlterRoleSetStmt', 'DropRoleStmt'],
  ...['GrantStmt', 'GrantRoleStmt', 'AlterDefaultPrivilegesStmt'],
)

/** Objects that can be dropped, renamed, moved, given away, granted or commented on. */
export const OBJECT_TYPES = setOf<ObjectType>(
  ...(['OBJECT_SCHEMA', 'OBJECT_TABLE', 'OBJECT_COLUMN', 'OBJECT_TABCONSTRAINT', 'OBJECT_INDEX'] as const),
  ...(['OBJECT_VIEW', 'OBJECT_SEQUENCE', 'OBJECT_DOMAIN', 'OBJECT_DOMCONSTRAINT', 'OBJECT_STATISTIC_EXT'] as const),
  ...(['OBJECT_FUNCTION', 'OBJECT_PROCEDURE', 'OBJECT_ROUTINE', 'OBJECT_TRIGGER', 'OBJECT_ROLE'] as const),
)

/** Actions of `ALTER TABLE`. None of them reads or rewrites the rows of the table. */
export const ALTER_TABLE_ACTIONS = setOf<AlterTableType>(
  ...(['AT_AddColumn', 'AT_DropColumn', 'AT_ColumnDefault', 'AT_DropNotNull', 'AT_DropExpression'] as const),
  ...(['AT_SetStorage', 'AT_SetIdentity', 'AT_DropIdentity', 'AT_ChangeOwner'] as const),
  ...(['AT_AddConstraint', 'AT_AlterConstraint', 'AT_ValidateConstraint', 'AT_DropConstraint'] as const),
  ...(['AT_EnableTrig', 'AT_DisableTrig', 'AT_EnableTrigUser', 'AT_DisableTrigUser'] as const),
)

/** Further actions of `ALTER VIEW`. */
export const ALTER_VIEW_ACTIONS = setOf<AlterTableType>('AT_SetRelOptions', 'AT_ResetRelOptions')

/** The words with which errors name refused actions of `ALTER TABLE`. */
export const ALTER_TABLE_WORDS: Partial<Record<AlterTableType, string>> = {
  AT_AlterColumnType: 'ALTER COLUMN ... SET DATA TYPE',
  AT_SetNotNull: 'ALTER COLUMN ... SET NOT NULL',
  AT_AddIdentity: 'ALTER COLUMN ... ADD GENERATED',
  AT_AddConstraint: 'ADD CONSTRAINT',
  AT_ValidateConstraint: 'VALIDATE CONSTRAINT',
}

/** Built-in types that no column can have, beside all arrays. Queries can use them. */
export const UNSUPPORTED_COLUMN_TYPES = setOf(
  ...['money', 'xml', 'bit', 'varbit', 'inet', 'cidr', 'macaddr', 'macaddr8', 'tsvector', 'tsquery', 'jsonpath'],
  ...['point', 'line', 'lseg', 'box', 'path', 'polygon', 'circle'],
  ...['int4', 'int8', 'num', 'ts', 'tstz', 'date'].flatMap((type) => [`${type}range`, `${type}multirange`]),
  ...['pg_lsn', 'pg_snapshot', 'txid_snapshot', 'oid', 'tid', 'xid', 'xid8', 'cid', 'aclitem', 'refcursor'],
  ...['class', 'collation', 'config', 'dictionary', 'namespace', 'oper', 'operator'].map((object) => `reg${object}`),
  ...['regproc', 'regprocedure', 'regrole', 'regtype', 'int2vector', 'oidvector'],
)

export const SERIAL_TYPES = setOf('smallserial', 'serial', 'bigserial', 'serial2', 'serial4', 'serial8')

/** The names under which errors show types that the parser calls differently. */
export const TYPE_DISPLAY_NAMES: ReadonlyMap<string, string> = new Map([
  ['int2', 'smallint'],
  ['int4', 'integer'],
  ['int8', 'bigint'],
  ['float4', 'real'],
  ['float8', 'double precision'],
  ['bool', 'boolean'],
  ['varchar', 'character varying'],
  ['bpchar', 'character'],
  ['varbit', 'bit varying'],
])

export const LANGUAGES = setOf('sql', 'plpgsql')

export const ISOLATION_LEVEL = 'repeatable read'

/** Parameters that a session can set, beside the planner's switches. */
const SESSION_PARAMETERS = setOf(
  ...['application_name', 'client_encoding', 'datestyle', 'extra_float_digits', 'intervalstyle', 'timezone'],
  ...['search_path', 'role', 'dsql.enable_batched_nestloop'],
)

export const isSessionParameter = (name: string): boolean =>
  SESSION_PARAMETERS.has(name.toLowerCase()) || /^enable_[a-z_]+$/i.test(name)

/** Whether a client with this `client_encoding` sends and receives the bytes of the database, which is in UTF-8. */
export const isClientEncoding = (name: string): boolean =>
  ['utf8', 'unicode', 'sqlascii'].includes(name.toLowerCase().replace(/[^a-z0-9]/g, ''))

/** Built-in functions whose effect would stay on one processor: advisory locks, notifications and large objects. */
export const UNSUPPORTED_FUNCTIONS =
  /^(?:pg_(?:try_)?advisory_\w+|pg_notify|lo_(?:creat|create|from_bytea|import|open|put|unlink))$/
