// e2e: if-time
/**
 * All versions of PostgreSQL must write whole pages through the mount, because `full_page_writes` is off. A crash during writes
 * must leave no damaged page.
 */
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { Parameters } from '../../../src/engine/postgres/parameters/parameters.ts'
import { DEFAULT_MAJOR, type Major } from '../../../src/engine/postgres/versions/versions.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { INSTALLABLE_MAJORS, installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { Place, startServer, whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { someOf } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'

const skip = whyNoMount() ?? false

const ROWS = 5_000
const WRITERS = 3
/** The time limit on a busy machine with 2 cores; an idle one needs some seconds. */
const LOAD_MS_MAX = 280_000
const timeout = 2 * LOAD_MS_MAX

/** A small buffer cache, so that sessions also write pages, not only the checkpointer and the background writer. */
const BUFFERS: Parameters = { shared_buffers: '4MB', bgwriter_delay: '20ms', maintenance_work_mem: '1MB' }

/** Statements that write pages in other ways: bulk extension, all kinds of indexes, rewritten tables. */
const maintenance = (file: string): readonly string[] => [
  `COPY (SELECT i, i % 1000, repeat(md5(i::text), 8) FROM generate_series(1, ${ROWS}) i) TO '${file}'`,
  'CREATE TABLE loaded (id int, filler int, body text)',
  `COPY loaded FROM '${file}'`,
  'CHECKPOINT',
  'CREATE INDEX ON loaded (id)',
  'CREATE INDEX ON loaded USING hash (filler)',
  'CREATE INDEX ON loaded USING brin (id)',
  `CREATE INDEX ON loaded USING gin (to_tsvector('simple', body))`,
  'CREATE INDEX ON loaded USING gist (point(id, filler))',
  'CREATE INDEX ON loaded USING spgist (body)',
  'CREATE INDEX CONCURRENTLY ON accounts (balance)',
  'DELETE FROM loaded WHERE id % 3 = 0',
  'VACUUM (FREEZE, ANALYZE) loaded',
  `INSERT INTO loaded SELECT i, i, md5(i::text) FROM generate_series(1, ${ROWS / 4}) i`,
  'REINDEX TABLE accounts',
  'VACUUM FULL loaded',
  'CLUSTER loaded USING loaded_id_idx',
  'CHECKPOINT',
  'CREATE UNLOGGED TABLE unlogged AS SELECT * FROM loaded',
  'TRUNCATE unlogged',
  'CREATE TEMPORARY TABLE private AS SELECT * FROM loaded',
  'CREATE DATABASE copied TEMPLATE template0',
  'DROP DATABASE copied',
  'VACUUM accounts',
]

const SETUP = [
  'CREATE EXTENSION amcheck',
  'CREATE TABLE accounts (id int PRIMARY KEY, balance int, filler text)',
  `INSERT INTO accounts SELECT i, 0, repeat('x', 100) FROM generate_series(1, ${ROWS}) i`,
]

const VERIFY_TABLES = `SELECT v.* FROM pg_class c, LATERAL verify_heapam(c.oid) v WHERE c.relkind IN ('r', 't', 'm') AND c.relpersistence = 'p'`

/** Reads every page of every table and index, which verifies its checksum, and compares indexes with tables. 13 only checks indexes. */
const verification = (major: Major) => [
  `SELECT bt_index_check(c.oid, true) FROM pg_class c JOIN pg_am a ON a.oid = c.relam
     WHERE c.relkind = 'i' AND a.amname = 'btree' AND c.relpersistence = 'p'`,
  ...(major >= 14 ? [VERIFY_TABLES] : []),
]

/** Copies the files of a database, from 15 on. The answer lists those that differ. */
const FILE_COPY = [
  'CREATE DATABASE files TEMPLATE template1 STRATEGY file_copy',
  `SELECT name FROM pg_database s, pg_database t, LATERAL pg_ls_dir('base/' || s.oid) name
     WHERE s.datname = 'template1' AND t.datname = 'files'
     AND pg_read_binary_file('base/' || s.oid || '/' || name) <> pg_read_binary_file('base/' || t.oid || '/' || name)`,
  'DROP DATABASE files',
]

/** The search path of superuser sessions only contains the catalog. */
const IN_PUBLIC = 'SET search_path = public'

/** Sessions that change random rows until the engine ends or `stop` is called. */
class Writers {
  changes = 0
  readonly #done: Promise<unknown>
  #stopped = false

  constructor(instance: PostgresInstance) {
    this.#done = Promise.all(Array.from({ length: WRITERS }, () => this.#write(instance)))
  }

  async #write({ engine }: PostgresInstance): Promise<void> {
    await engine
      .session(async (query) => {
        await query(IN_PUBLIC)
        while (!this.#stopped) {
          await query(`UPDATE accounts SET balance = balance + 1, filler = repeat(md5(random()::text), 4)
            WHERE id = 1 + floor(random() * ${ROWS})::int`)
          this.changes++
        }
      }, LOAD_MS_MAX)
      .catch((error: unknown) => {
        if (engine.state.name === 'running') throw error
      })
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#done
  }

  /** Resolves when the engine has been killed. */
  ended(): Promise<unknown> {
    return this.#done
  }
}

async function run({ engine }: PostgresInstance, statements: readonly string[]): Promise<readonly unknown[]> {
  return engine.session(async (query) => {
    const answers: unknown[] = []
    await query(IN_PUBLIC)
    for (const statement of statements) answers.push(...(await query(statement)))
    return answers
  }, LOAD_MS_MAX)
}

async function copyDatabase(instance: PostgresInstance): Promise<void> {
  await instance.engine.start(instance.configuration)
  assert.deepEqual(await run(instance, FILE_COPY), [])
  await instance.engine.stop('fast', LOAD_MS_MAX)
}

/** Runs a load that writes pages in all ways, kills the engine during more writes, and verifies the data after recovery. */
async function loadAndKill(instance: PostgresInstance, parameters: Parameters, file: string): Promise<void> {
  const configuration = { ...instance.configuration, parameters: { ...BUFFERS, ...parameters } }
  await instance.engine.start(configuration)
  await run(instance, ['DROP TABLE IF EXISTS accounts, loaded, unlogged', 'DROP EXTENSION IF EXISTS amcheck', ...SETUP])
  const writers = new Writers(instance)
  await run(instance, maintenance(file))
  await writers.stop()
  const more = new Writers(instance)
  const copying = run(instance, [`COPY loaded FROM '${file}'`, 'CHECKPOINT']).catch(() => [])
  await until('more changes', () => more.changes > 100, LOAD_MS_MAX)
  await instance.engine.kill()
  await Promise.all([more.ended(), copying])
  await instance.engine.start(configuration)
  const answers = await run(instance, verification(instance.engine.version.major))
  assert.deepEqual(
    answers.filter((answer) => JSON.stringify(answer) !== '{"bt_index_check":""}'),
    [],
  )
  await instance.engine.stop('fast', LOAD_MS_MAX)
}

/** Settings that change how the engine accesses files. */
const variants = (major: Major): readonly Parameters[] =>
  major >= 18 ? [{ io_method: 'worker' }, { io_method: 'sync', wal_level: 'logical' }] : [{ wal_level: 'logical' }]

describe('the pages of PostgreSQL', { skip }, () => {
  for (const major of someOf(INSTALLABLE_MAJORS)) {
    it(`${major} are written as a whole, and it recovers without full-page writes`, { timeout }, async (t) => {
      const binaries = await installed(`${major}`).catch((error: unknown) => {
        if (major === DEFAULT_MAJOR) throw error
        t.skip(installProblem(error))
      })
      if (binaries === undefined) return
      using place = new Place()
      await using server = await startServer(place.path, '--relations', '--cached-pages')
      const instance = await PostgresInstance.empty(`pages-${major}`, binaries, 'mount/data')
      try {
        symlinkSync(place.path, join(instance.folder, 'mount'))
        await instance.create()
        if (Number(major) >= 15) await copyDatabase(instance)
        for (const parameters of someOf(variants(major), 1))
          await loadAndKill(instance, parameters, join(instance.place.folders.logs, 'rows'))
      } finally {
        await instance.remove()
      }
      const { counts } = await server.end()
      const { toPages, fragments, shortened, refused, fromCache } = counts ?? {}
      t.diagnostic(
        `${binaries.version.name}: ${String(toPages)} writes to files with pages, ${String(fragments)} split`,
      )
      assert.equal(typeof toPages === 'number' && toPages > 2000, true, `${String(toPages)} writes are too few`)
      assert.deepEqual({ shortened, refused, fromCache }, { shortened: 0, refused: 0, fromCache: 0 })
    })
  }
})
