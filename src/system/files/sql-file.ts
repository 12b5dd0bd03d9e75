/**
 * Reads SQL that is part of the source. A `.sql` file lies beside the module that reads it, and has two additions to plain SQL:
 *
 * - `{{name}}` is replaced by a value. Values are constants of the source: pass data from users as parameters of the query.
 * - A doc comment at the start of a line is removed, with the empty line before it. Servers store the text of functions, and
 *   it is hashed to decide on installing them again, so a better comment must not change it. `--` comments are kept.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** An integer, a word that needs no escaping in any kind of quotes, or SQL that is inserted as it is. */
export type SqlValue = number | string | { readonly sql: string }

const DOC_COMMENT = /(?:^|\n\n)\/\*\*.*?\*\//gs
const PLACEHOLDER = /\{\{(\w+)\}\}/g
const WORD = /^[\w.]+$/

function sqlText(value: SqlValue | undefined): string | undefined {
  if (typeof value === 'object') return value.sql
  if (typeof value === 'string') return WORD.test(value) ? value : undefined
  return Number.isSafeInteger(value) ? `${value}` : undefined
}

/**
 * @param name of the file, as a literal: `npm test` finds the tests of a changed file by it
 * @returns the text without white space at its end
 * @throws TypeError if a value is missing, unused, or would need escaping
 */
export function readSql(folder: string, name: string, values: Readonly<Record<string, SqlValue>> = {}): string {
  const unused = new Set(Object.keys(values))
  const sql = readFileSync(join(folder, name), 'utf8')
    .replaceAll('\r\n', '\n')
    .replace(DOC_COMMENT, '')
    .replace(PLACEHOLDER, (_, key: string) => {
      const text = sqlText(values[key])
      if (text === undefined) throw new TypeError(`${name}: {{${key}}} needs an integer, a plain word or SQL`)
      unused.delete(key)
      return text
    })
  if (unused.size > 0) throw new TypeError(`${name} has no placeholder for ${[...unused].join(', ')}`)
  return sql.trimEnd()
}
