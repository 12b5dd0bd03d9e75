import assert from 'node:assert/strict'
import { it } from 'node:test'
import { exactJson } from '../load/exact-json.ts'
import { StatementEditor } from './statement-editor.ts'

const edit = (sql: string, hasBackslashEscapes: boolean) => new StatementEditor(sql, { hasBackslashEscapes }, 80033)

it('reads backslashes as the server does, with and without NO_BACKSLASH_ESCAPES', () => {
  const sql = String.raw`'a\tb\\c\%\_\q''""'`
  assert.equal(edit(sql, true).valueAt(0), `a\tb\\c\\%\\_q'""`)
  assert.equal(edit(sql, false).valueAt(0), String.raw`a\tb\\c\%\_\q'""`)
})

it('keeps the backslashes of a JSON document that is rebuilt under NO_BACKSLASH_ESCAPES', () => {
  const editor = edit(String.raw`'["C:\\temp", 1.50]'`, false)
  assert.equal(exactJson(editor.valueAt(0), '', editor.quoting), String.raw`JSON_ARRAY('C:\temp', 1.50)`)
})
