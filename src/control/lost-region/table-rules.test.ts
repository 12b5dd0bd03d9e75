import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { LISTED_TABLES } from './table-rules.ts'

const SOURCE = join(import.meta.dirname, '../..')
/** Log groups and metrics have databases of their own. */
const OTHER_DATABASES = /^services\/(?:logs|metrics)\//

/** Many tables are created at their first use, so only the source has all. */
const tables = globSync('{records,services,cluster,jobs,control,api,region}/**/*.ts', { cwd: SOURCE })
  .filter((path) => !path.endsWith('.test.ts') && !OTHER_DATABASES.test(path))
  .flatMap((path) => [
    ...readFileSync(join(SOURCE, path), 'utf8').matchAll(/CREATE TABLE (?:IF NOT EXISTS )?([a-z_]+) \(\s*(\w+)/g),
  ])
  .map(([, name = '', firstColumn]) => ({ name, isOfAccount: firstColumn === 'account' }))

describe('the rules for tables in a restore of the region', () => {
  const listed = Object.values(LISTED_TABLES).flat()

  it('name every table that does not belong to accounts', () => {
    const missing = tables.filter(({ name, isOfAccount }) => !isOfAccount && !listed.includes(name))
    assert.deepEqual(missing, [], 'add these to LISTED_TABLES in src/control/lost-region/table-rules.ts')
  })

  it('name each table once, and are checked against the real tables', () => {
    assert.deepEqual(listed, [...new Set(listed)])
    for (const name of ['cluster', 'machine_list', 'login_server']) assert.ok(tables.some((each) => each.name === name))
  })
})
