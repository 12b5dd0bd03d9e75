/** The statements that repeat the changes of a table. Their text depends only on table and columns, so they stay prepared. */
import { identifier } from '../../engine/postgres/sql/quoting.ts'
import type { Statement } from './backend-connection.ts'
import type { TableChanges } from './entry-body.ts'

export interface RowStatement extends Statement {
  /** The number of rows that the statement must change. */
  readonly rowCount: number
}

/** Deletes as many copies of each row as the parameter says. `concat` uses a type's output function, as decoding does. */
function removeStatement(table: string, columns: readonly string[], compared: readonly number[]): string {
  const filter = ['true', ...compared.map((column, i) => `${columns[column]} = $${i + 2}`)].join(' AND ')
  const texts = columns.map((column) => `CASE WHEN num_nulls(${column}) = 0 THEN concat(${column}) END`)
  return `DELETE FROM ONLY ${table} WHERE ctid = ANY (ARRAY(
    SELECT place FROM (
      SELECT place, image, row_number() OVER (PARTITION BY image) AS copy
      FROM (SELECT ctid AS place, to_json(ARRAY[${texts.join()}]::text[])::text COLLATE "C" AS image
            FROM ONLY ${table} WHERE ${filter}) AS images
      WHERE $1::jsonb ? image) AS copies
    WHERE copy <= ($1::jsonb ->> image)::int))`
}

/** @param ignoresDuplicates for clusters whose check of conflicts is switched off */
export function rowStatements(changed: TableChanges, ignoresDuplicates: boolean): RowStatement[] {
  const table = `${identifier(changed.schema)}.${identifier(changed.name)}`
  const columns = changed.columns.map(identifier)
  const where = changed.key.map((column, i) => `${columns[column]} = $${i + 1}`).join(' AND ')
  const values =
    columns.length === 0
      ? 'DEFAULT VALUES'
      : `(${columns.join()}) OVERRIDING SYSTEM VALUE VALUES (${columns.map((_, i) => `$${i + 1}`).join()})`
  const insert = `INSERT INTO ${table} ${values}${ignoresDuplicates ? ' ON CONFLICT DO NOTHING' : ''}`
  const remove = `DELETE FROM ONLY ${table} WHERE ${where}`
  return changed.changes.map((change) => {
    if (change[0] === 'insert') return { sql: insert, parameters: change[1], rowCount: 1 }
    if (change[0] === 'delete') return { sql: remove, parameters: change[1], rowCount: 1 }
    if (change[0] === 'remove') {
      const [, copies, compared, shared] = change
      const rowCount = Object.values(copies).reduce((sum, count) => sum + count, 0)
      return {
        sql: removeStatement(table, columns, compared),
        parameters: [JSON.stringify(copies), ...shared],
        rowCount,
      }
    }
    const [, key, updated, newValues] = change
    const set = updated.map((column, i) => `${columns[column]} = $${key.length + i + 1}`).join()
    return { sql: `UPDATE ONLY ${table} SET ${set} WHERE ${where}`, parameters: [...key, ...newValues], rowCount: 1 }
  })
}
