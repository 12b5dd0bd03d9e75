import assert from 'node:assert/strict'
import { it } from 'node:test'
import { bothReturn, type Context } from './context.ts'

/** An entry that appliers cannot apply would stop every server of the cluster, also those that are started later. */
export function unappliableTests(c: Context): void {
  it('values that PostgreSQL stores but does not read are refused', async () => {
    await c.a.ddl(
      'CREATE DOMAIN present AS int NOT NULL',
      'CREATE DOMAIN moment AS timestamp(0)',
      'CREATE TABLE extremes (p present DEFAULT 1, m moment, t timestamp(0), z timestamptz(0), i interval, j json)',
    )
    const refused = [
      ['p', '(SELECT p FROM extremes WHERE false)', '23502'],
      ...['m', 't', 'z'].map((column) => [column, `'294276-12-31 23:59:59.9+00'`, '22008']),
      ['i', `'-9223372036854775808 us'`, '22007'],
    ]
    for (const [column, value, code] of refused)
      await assert.rejects(c.a.run(`INSERT INTO extremes (${column}) VALUES (${value})`), { code }, column)
    await c.a.run(
      `INSERT INTO extremes (i, j) VALUES ('9223372036854775807 us', '${'['.repeat(600)}${']'.repeat(600)}')`,
    )
    await bothReturn(c, 'SELECT count(*) FROM extremes', ['1'])
  })

  it('rows that a function changes in a transaction with DDL are refused', async () => {
    await c.a.ddl(
      'CREATE TABLE shrinking (id int PRIMARY KEY, dropped int)',
      `CREATE FUNCTION fill_shrinking() RETURNS void LANGUAGE sql AS 'INSERT INTO shrinking VALUES (1, 1)'`,
    )
    const ddl = await c.a.prepare('ALTER TABLE shrinking DROP COLUMN dropped')
    await c.a.session.query('SELECT fill_shrinking()')
    await assert.rejects(ddl.commit(), { code: 'Unsupported' })
    await bothReturn(c, 'SELECT count(dropped) FROM shrinking', ['0'])
  })
}
