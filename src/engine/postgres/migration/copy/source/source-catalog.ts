/** Describes a source from the parts of its catalog that every user can read. */
import { readSql } from '../../../../../system/files/sql-file.ts'
import type { QualifiedName } from '../../../sql/quoting.ts'
import { queryRow, type Session } from '../../connection/sessions.ts'
import { isReservedDatabase } from '../script/database-rules.ts'

export interface SourceDatabase {
  readonly name: string
  readonly encoding: string
  readonly locales: readonly string[]
  readonly isOpen: boolean
  readonly mayConnect: boolean
  /** The connections that the user can open without being refused. */
  readonly freeConnections: number
}

export interface SourceRelation extends QualifiedName {
  readonly isSequence: boolean
  /** `relfilenode` */
  readonly file: string
  readonly bytes: number
  readonly pages: number
  /** The columns that are not generated. */
  readonly columns: readonly string[]
  /** The WHERE clause of an extension's table, which may be empty; null for other tables. */
  readonly condition: string | null
  /** Planning a `SELECT` inlines the function, which fails if its body relies on `search_path`. */
  readonly hasFunctionIndex: boolean
  readonly isReadable: boolean
}

const DATABASES = `
WITH other AS (SELECT datid, usesysid FROM pg_stat_activity WHERE datid IS NOT NULL AND pid <> pg_backend_pid())
SELECT datname AS name, pg_encoding_to_char(encoding) AS encoding, datallowconn AND datconnlimit <> -2 AS "isOpen",
    array_remove(ARRAY[datcollate::text, datctype::text,
      CASE WHEN fields ->> 'datlocprovider' = 'i' THEN coalesce(fields ->> 'datlocale', fields ->> 'daticulocale') END], NULL) AS locales,
    has_database_privilege(d.oid, 'CONNECT') AS "mayConnect",
    least(
      current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - (SELECT count(*) FROM other),
      CASE WHEN datconnlimit >= 0 AND NOT rolsuper THEN datconnlimit - (SELECT count(*) FROM other WHERE datid = d.oid) END,
      CASE WHEN rolconnlimit >= 0 AND NOT rolsuper THEN rolconnlimit - (SELECT count(*) FROM other WHERE usesysid = r.oid) END
    )::int AS "freeConnections"
  FROM pg_database d, to_jsonb(d) fields, pg_roles r WHERE rolname = session_user ORDER BY datname`

/** RDS denies `pg_authid` whatever the privileges say. */
const READS_PASSWORDS = `
SELECT has_table_privilege('pg_authid', 'SELECT')
  AND (current_setting('is_superuser')::boolean OR NOT EXISTS (SELECT FROM pg_database WHERE datname = 'rdsadmin')) AS yes`

export const listDatabases = async (session: Session): Promise<SourceDatabase[]> =>
  (await session.query<SourceDatabase>(DATABASES)).filter(({ name }) => !isReservedDatabase(name))

export const canReadPasswords = async (session: Session): Promise<boolean> =>
  (await queryRow(session, READS_PASSWORDS)).yes === true

export const listRelations = ({ query, major }: Session): Promise<SourceRelation[]> =>
  query(
    readSql(import.meta.dirname, 'relations.sql', { isStored: { sql: major >= 12 ? "attgenerated = ''" : 'true' } }),
  )

export const totalBytes = (relations: readonly SourceRelation[]): number =>
  relations.reduce((sum, { isSequence, bytes }) => sum + (isSequence ? 0 : bytes), 0)
