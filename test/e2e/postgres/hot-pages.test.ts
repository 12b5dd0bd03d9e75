// e2e: if-time
/** Every version of PostgreSQL saves the list of its buffers and loads it again. `cluster/warm-starts.test.ts` uses a region. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { withSession } from '../../../src/engine/postgres/sql/session.ts'
import { AuroraSurface } from '../../../src/engine/postgres/surface/aurora-surface.ts'
import { loadHotPages, saveHotPages, type WarmingPlace } from '../../../src/engine/postgres/warming/hot-pages.ts'
import { INSTALLABLE_MAJORS, installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'

const MS_MAX = 60_000
/** One row in each of 2,000 pages. */
const TABLE = (name: string) => `
  CREATE TABLE public.${name} (id int, filler char(1000)) WITH (fillfactor = 10, autovacuum_enabled = off);
  INSERT INTO public.${name} SELECT generate_series(0, 1999), ''`
/** A long run across entries and batches, and single pages. */
const HOT = Array.from({ length: 2000 }, (_, page) => page).filter(
  (page) => (page > 20 && page < 1200) || page % 7 === 3,
)

for (const version of INSTALLABLE_MAJORS.map(String))
  describe(`the hot pages of PostgreSQL ${version}`, () => {
    let instance: PostgresInstance
    let place: WarmingPlace
    const sql = (statement: string, database = 'postgres') =>
      withSession({ ...place.socket, database }, MS_MAX, (query) => query(statement))
    const read = (table: string, database?: string) =>
      sql(`SELECT FROM public.${table} WHERE ctid = ANY ('{${HOT.map((page) => `"(${page},1)"`)}}')`, database)
    const cached = async (table: string, database?: string) => {
      const statement = `SELECT page::int FROM borealis_buffers()
        WHERE filenode = pg_relation_filenode('public.${table}') AND fork = 0
          AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) ORDER BY 1`
      return (await sql(statement, database)).map(({ page }) => page)
    }
    async function restart(): Promise<void> {
      await instance.engine.stop('fast', MS_MAX)
      await instance.engine.start(instance.configuration)
    }

    before(async () => {
      instance = await PostgresInstance.running('hot-pages', await installed(version))
      const { folders, dataDirectory, account } = instance.place
      const socket = { folder: folders.run, port: instance.configuration.port }
      place = { socket, dataDirectory, account }
      await sql('CREATE DATABASE "Other Shop"')
      await new AuroraSurface(socket, (_, error) => assert.ifError(error)).install()
      for (const name of ['orders', 'items']) await sql(TABLE(name))
      await sql(TABLE('orders'), 'Other Shop')
      await sql('ALTER ROLE CURRENT_USER SET enable_seqscan = off')
      await restart()
      await Promise.all([read('orders'), read('items'), read('orders', 'Other Shop')])
      await saveHotPages(place)
    })
    after(() => instance?.remove())

    it('are loaded after a restart, in all databases, and no others', async () => {
      await restart()
      assert.deepEqual(await cached('orders'), [])
      await loadHotPages(place)
      for (const pages of [cached('orders'), cached('items'), cached('orders', 'Other Shop')])
        assert.deepEqual(await pages, HOT)
    })

    it('are skipped in a table that is locked', async () => {
      await restart()
      await withSession(place.socket, MS_MAX, async (query) => {
        await query('BEGIN; LOCK public.orders')
        await loadHotPages(place)
      })
      assert.deepEqual([await cached('orders'), await cached('items')], [[], HOT])
    })

    it('are skipped if they no longer exist', async () => {
      await sql('DROP DATABASE "Other Shop"')
      await sql('DROP TABLE public.orders; DELETE FROM public.items WHERE id >= 100')
      await sql('VACUUM public.items')
      await restart()
      await loadHotPages(place)
      assert.deepEqual(
        await cached('items'),
        HOT.filter((page) => page < 100),
      )
    })

    it('cannot be listed or loaded by users', async () => {
      for (const call of ['borealis_buffers()', `borealis_prewarm('pg_class', 'buffer', 'main', 0, 0)`])
        await assert.rejects(instance.query(`SELECT ${call}`), { code: '42501' })
    })
  })
