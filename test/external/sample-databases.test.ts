// e2e: release
/**
 * Imports two public sample databases for PostgreSQL, from their scripts and from a server into which `psql` has loaded them.
 *
 *   node_modules/.bin/node test/external/sample-databases.test.ts --pagila CLONE --chinook CLONE
 *
 * Pagila is by Devrim Gündüz and others (github.com/devrimgunduz/pagila), after MySQL's Sakila. Chinook is by Luis Rocha
 * (github.com/lerocha/chinook-database).
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { POSTGRES_IMPORTER } from '../../src/engine/postgres/migration/copy/importer.ts'
import { PostgresSource } from '../support/migration/postgres-source.ts'
import { INSPECTION, PostgresTarget, textsOf } from '../support/migration/postgres-target.ts'
import { sourcesOption } from './sources.ts'

const { values } = parseArgs({ options: { pagila: sourcesOption('pagila'), chinook: sourcesOption('chinook') } })

const SAMPLES = [
  {
    name: 'pagila',
    files: ['e0e35a6:pagila-schema.sql', 'e0e35a6:pagila-data.sql'],
    database: 'postgres',
    table: 'rental',
    rows: 16_044,
  },
  {
    name: 'chinook',
    files: ['7f67772:ChinookDatabase/DataSources/Chinook_PostgreSql.sql'],
    database: 'chinook',
    table: 'track',
    rows: 3503,
  },
] as const

for (const { name, files, database, table, rows } of SAMPLES)
  it(`imports ${name}`, { skip: values[name] === '' && `needs --${name}` }, async () => {
    await using source = await PostgresSource.start()
    const path = join(source.folder, 'sample.sql')
    await writeFile(path, execFileSync('git', ['-C', values[name], 'show', ...files], { maxBuffer: 2 ** 26 }))
    await source.run('psql', '--quiet', '--set=ON_ERROR_STOP=1', '--file', path)
    for (const isLive of [false, true]) {
      const inspection = isLive
        ? await POSTGRES_IMPORTER.inspect(source.server, { ...INSPECTION, follows: false })
        : await POSTGRES_IMPORTER.inspectDump({ path, database: 'postgres' }, INSPECTION)
      assert.deepEqual(textsOf(inspection!.findings, 'problem'), [])
      await using target = await PostgresTarget.start(inspection!.version, inspection!.parameters)
      assert.doesNotMatch(textsOf(await (isLive ? target.copy(source.server) : target.load(path))).join(), /left out/)
      assert.deepEqual(await target.query(`SELECT count(*)::int FROM ${table}`, database), [[rows]])
      await target.assertEquals(source, database)
    }
    assert.deepEqual(source.errors, [])
  })
