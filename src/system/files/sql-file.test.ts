import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { readSql, type SqlValue } from './sql-file.ts'

function read(text: string, values?: Record<string, SqlValue>): string {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-sql-'))
  writeFileSync(join(folder.path, 'a.sql'), text)
  return readSql(folder.path, 'a.sql', values)
}

describe('an SQL file', () => {
  it('loses its doc comments, but no others, with either kind of line end', () => {
    const text = "/**\n * File.\n */\nSELECT 1;\n\n/** Second. */\n-- Kept.\nSELECT '/** kept */';\n"
    for (const end of ['\n', '\r\n'])
      assert.equal(read(text.replaceAll('\n', end)), "\nSELECT 1;\n-- Kept.\nSELECT '/** kept */';")
  })

  it('gets its values as they are, also those that look like placeholders or patterns', () => {
    const values = { n: 3, word: 'rds.x_1', part: { sql: "'$$ $& {{n}}'" } }
    assert.equal(read("{{n}} '{{word}}' {{part}} {{n}}", values), "3 'rds.x_1' '$$ $& {{n}}' 3")
  })

  it('refuses values that would need escaping', () => {
    for (const value of ["a'b", 'a"b', 'a b', 'a\n', 'a\\', '$a$', 'a;', '--', '', 0.5, Number.NaN])
      assert.throws(() => read('{{value}}', { value }), /a\.sql: \{\{value\}\} needs/, `${value}`)
  })

  it('refuses missing and unused values', () => {
    assert.throws(() => read('{{missing}}'), /\{\{missing\}\} needs/)
    assert.throws(() => read('SELECT 1', { extra: 1 }), /no placeholder for extra/)
  })
})
