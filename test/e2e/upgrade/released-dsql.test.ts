// e2e: always
/** The DSQL cluster of each release must open with all its commits (`test/support/released-homes/dsql.ts`), and accept more. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { RegionDsqlCluster } from '../../support/dsql/dsql-region.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { releasesOf, SMALL_REGION } from '../../support/released-homes/archive.ts'
import { openDsql, SAMPLES } from '../../support/released-homes/dsql.ts'

const PROCESSORS = [0, 1]
const AS_TEXT = { getTypeParser: () => (text: string) => text }

for (const release of releasesOf('dsql'))
  describe(`a DSQL cluster of ${release}`, { skip: whyNoMount() ?? false }, () => {
    let home: RegionHome
    let cluster: RegionDsqlCluster
    before(async () => {
      home = await RegionHome.make(SMALL_REGION)
      cluster = await openDsql(home, release)
    })
    after(() => home?.[Symbol.asyncDispose]())

    async function assertRows(text: string, expected: readonly (readonly (string | null)[])[]): Promise<void> {
      for (const processor of PROCESSORS) {
        const client = await cluster.connect(processor)
        const { rows } = await client.query({ text, rowMode: 'array', types: AS_TEXT }).finally(() => client.end())
        assert.deepEqual(rows, expected, `processor ${processor}: ${text}`)
      }
    }

    it('has values of all types, from the base and from the journal', async () => {
      const [values, nulls] = [SAMPLES.map(([, , value]) => value), SAMPLES.map(() => null)]
      const rows = [
        ['-2', ...nulls],
        ['-1', ...nulls],
        ['1', ...values],
        ['2', ...values],
      ]
      await assertRows('SELECT * FROM samples ORDER BY id', rows)
    })

    it('has the updates, deletes and DDL that only the journal had', async () => {
      await assertRows('SELECT count(*), sum(amount), sum(doubled), max(length(remark)) FROM orders', [
        ['90', '14095', '28190', '600'],
      ])
      await assertRows('SELECT * FROM totals ORDER BY customer', [
        ['1', '7070'],
        ['2', '7025'],
      ])
      await assertRows('SELECT note FROM notes ORDER BY note', [['changed'], ['twice'], ['twice']])
      const indexes =
        "SELECT indexrelid::regclass::text FROM pg_index WHERE indisvalid AND indexrelid::regclass::text LIKE 'by\\_%'"
      await assertRows(`${indexes} ORDER BY 1`, [['by_mail'], ['by_remark']])
      await assertRows("SELECT has_table_privilege('app', 'totals', 'SELECT')", [['t']])
    })

    it('enforces its constraints', async () => {
      await assert.rejects(cluster.query(0, "INSERT INTO customers (email) VALUES ('C@example.com')"), {
        code: '23505',
      })
      await assert.rejects(cluster.query(1, 'INSERT INTO orders VALUES (200, 99, 1)'), { code: '23503' })
      await assert.rejects(cluster.query(0, 'INSERT INTO orders VALUES (200, 1, 0)'), { code: '23514' })
    })

    it('has the present checks of rows in its tables', async () => {
      const insert = "SET LOCAL TIME ZONE 'GMT+0100'; INSERT INTO samples (id, zoned) VALUES (3, '12:00')"
      for (const processor of PROCESSORS) await assert.rejects(cluster.query(processor, insert), { code: '22000' })
    })

    it('accepts writes and DDL on both processors, and the base applies them', async () => {
      await cluster.query(0, "INSERT INTO customers (email) VALUES ('d@example.com')")
      await assertRows('SELECT left(email, 1) FROM customers ORDER BY id', [['a'], ['b'], ['c'], ['d']])
      await cluster.query(1, 'UPDATE samples SET id = id + 10 WHERE id > 0')
      await cluster.query(0, 'ALTER TABLE samples ADD COLUMN later int')
      await cluster.query(1, 'CREATE INDEX ASYNC by_token ON samples (token)')
      await cluster.query(0, "DELETE FROM notes WHERE note = 'twice'")
      const values = SAMPLES.map(([, , value]) => value)
      await assertRows('SELECT * FROM samples WHERE id > 0 ORDER BY id', [
        ['11', ...values, null],
        ['12', ...values, null],
      ])
      await assertRows('SELECT note FROM notes', [['changed']])
      await cluster.untilAvailable(({ base, processors }) =>
        processors.every(({ applied, lag }) => lag === 0 && applied === base?.applied),
      )
    })
  })
