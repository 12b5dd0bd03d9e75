/** Finds the columns by which other servers identify the rows of a table. */
import type { DecodedTable, SqlConnection } from '../interface/catalog-hooks.ts'
import { DsqlError } from '../interface/dsql-error.ts'
import type { TextRow } from '../interface/transaction.ts'

/** Indexes into the decoded columns of a table, in ascending order. */
export interface TableKey {
  /** The primary key. Empty if rows must be identified by all their values. */
  readonly key: readonly number[]
  /** The columns GENERATED ALWAYS AS IDENTITY, which no UPDATE can set. */
  readonly identities: readonly number[]
}

/**
 * Lists the columns with two flags: part of the primary key, and identity. The third tells whether the column can be
 * compared with a parameter, at any time: a deferrable key may have duplicates within a transaction.
 */
const COLUMNS = `
SELECT attname, attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]), attidentity = 'a',
       indimmediate AND attgenerated = '' AND typname !~ '^reg'
         AND (typtype IN ('b', 'e', 'r', 'm') OR typtype = 'd' AND typbasetype < 16384 AND typcategory IN ('N', 'S', 'D', 'U'))
FROM pg_class
LEFT JOIN pg_attribute ON attrelid = pg_class.oid AND attnum > 0 AND NOT attisdropped
LEFT JOIN pg_type ON pg_type.oid = atttypid
LEFT JOIN pg_index ON indrelid = pg_class.oid AND indisprimary
WHERE pg_class.oid = $1 ORDER BY attnum`

export class TableKeys {
  readonly #connection: SqlConnection
  /** The results of `COLUMNS` by the table's OID. */
  #known = new Map<number, readonly TextRow[]>()

  constructor(connection: SqlConnection) {
    this.#connection = connection
  }

  /** Must be called after each change of the schema, before a snapshot includes it. */
  forget(): void {
    this.#known = new Map()
  }

  /**
   * Returns the key in the present schema. If the transaction has seen another one, the adjudicator refuses it.
   * @throws DsqlError `SchemaChanged` if the table is not, or no longer, in the committed schema
   */
  async of({ oid, columns }: DecodedTable): Promise<TableKey> {
    // An answer from before `forget` goes into the old map.
    const known = this.#known
    const rows = known.get(oid) ?? (await this.#connection.query(COLUMNS, [`${oid}`]))
    if (rows.length === 0) throw new DsqlError('SchemaChanged', 'a table of the transaction does not exist')
    known.set(oid, rows)
    const indexesOf = (flag: number): number[] =>
      rows.filter((row) => row[flag] === 't').map(([name]) => columns.findIndex((column) => column.name === name))
    const isUsable = rows.every(([, isKey, , isComparable]) => isKey !== 't' || isComparable === 't')
    return { key: isUsable ? indexesOf(1) : [], identities: indexesOf(2) }
  }
}
