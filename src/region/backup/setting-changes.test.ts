import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { it } from 'node:test'
import { SettingChanges } from './setting-changes.ts'

it('only changes of settings, the schema or the files count, until the next reset', () => {
  using database = new DatabaseSync(':memory:')
  for (const table of ['secret', 'event', 'invitation'])
    database.exec(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, value TEXT); INSERT INTO ${table} VALUES (1, 'a')`)
  let files = 'one'
  const changes = new SettingChanges(database, () => files)
  assert.equal(changes.hasChanged(), true)
  const counts = (sql: string): boolean => {
    changes.reset()
    database.exec(sql)
    changes.hasChanged()
    return changes.hasChanged()
  }
  assert.equal(counts(`UPDATE event SET value = 'b'; DELETE FROM invitation`), false)
  assert.equal(counts(`UPDATE secret SET value = 'a'`), false)
  assert.equal(counts(`BEGIN; UPDATE secret SET value = 'b'; ROLLBACK`), false)
  assert.equal(counts(`UPDATE secret SET value = 'b'`), true)
  assert.equal(counts('DELETE FROM secret'), true)
  assert.equal(counts('CREATE TABLE later (id INTEGER PRIMARY KEY)'), true)
  assert.equal(counts('INSERT INTO later VALUES (1)'), true)
  changes.reset()
  files = 'two'
  assert.equal(changes.hasChanged(), true)
})
