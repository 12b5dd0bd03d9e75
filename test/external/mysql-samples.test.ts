// e2e: release
/**
 * Imports two public sample databases, from their scripts and from a running server: Sakila (Oracle, BSD licence) and Chinook (Luis
 * Rocha, github.com/lerocha/chinook-database).
 *
 *   node_modules/.bin/node test/external/mysql-samples.test.ts --samples DIRECTORY
 *
 * The directory has the files in `SCRIPTS`.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { MYSQL_IMPORTER } from '../../src/engine/mysql/migration/copy/importer.ts'
import { MysqlInstance } from '../support/engines/mysql-instance.ts'
import { MysqlSource } from '../support/engines/mysql-source.ts'
import { differencesOf, loadDump, stepContext } from '../support/engines/mysql-steps.ts'
import { sourcesOption } from './sources.ts'

const SCRIPTS = ['sakila-schema.sql', 'sakila-data.sql', 'Chinook_MySql.sql']
const QUERY = `SELECT CONCAT_WS(' ', (SELECT SUM(total_sales) FROM sakila.sales_by_store), sakila.inventory_in_stock(1),
  (SELECT COUNT(*) FROM sakila.film_text WHERE MATCH (title, description) AGAINST ('shark')),
  (SELECT SUM(CRC32(Name)) FROM Chinook.Track)) AS result`

const { samples } = parseArgs({ options: { samples: sourcesOption('mysql-samples') } }).values

it('imports Sakila and Chinook', { skip: !samples && 'needs --samples' }, async () => {
  const paths = SCRIPTS.map((name) => join(samples, name))
  await using source = await MysqlSource.start({ series: '5.7' })
  for (const path of paths) await source.load(path)
  const expected = String((await source.query(QUERY))[0]?.result)
  {
    await using target = await MysqlInstance.running({}, '8.0')
    const channel = { id: 'samples', source: source.server, isManaged: false }
    await MYSQL_IMPORTER.copy(target.local, channel, { follows: true, jobs: 4 }, stepContext())
    assert.deepEqual(await differencesOf(target, channel), [])
    assert.equal(await target.run(QUERY), expected)
  }
  await using target = await MysqlInstance.running()
  for (const path of paths) await loadDump(target, path, 'unused')
  assert.equal(await target.run(QUERY), expected)
})
