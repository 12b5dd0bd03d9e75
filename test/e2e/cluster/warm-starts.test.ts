// e2e: if-time
/** After a crash of the writer, its successor, the reader and a clone have the writer's pages in their caches, without clients. */
import assert from 'node:assert/strict'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { withSession as withMysqlSession } from '../../../src/engine/mysql/sql/session.ts'
import { withSession as withPostgresSession } from '../../../src/engine/postgres/sql/session.ts'
import { HOT_PAGES_FILE } from '../../../src/engine/postgres/warming/hot-page-list.ts'
import { dataDirectoryOf, runFolder } from '../../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const MS_MAX = 120_000

/** Each creates a table of 50 MB. */
const ENGINES = {
  postgres: {
    problem: whyNoMount(),
    list: HOT_PAGES_FILE,
    query: (folder: string, port: number, statement: string) =>
      withPostgresSession({ folder, port }, MS_MAX, (query) => query(statement)),
    fill: [
      'CREATE TABLE public.orders (id int, filler char(1000))',
      `INSERT INTO public.orders SELECT generate_series(1, 45000), ''`,
      // A recovery would read the pages, too.
      'CHECKPOINT',
    ],
    cachedMib: `SELECT count(*) / 128 AS mib FROM borealis_buffers() WHERE filenode = pg_relation_filenode('public.orders')`,
  },
  mysql: {
    problem: await mysqlProblem(),
    list: 'ib_buffer_pool',
    query: (folder: string, _port: number, statement: string) =>
      withMysqlSession(folder, MS_MAX, (query) => query(statement)),
    fill: [
      'CREATE DATABASE shop',
      'CREATE TABLE shop.orders (id int AUTO_INCREMENT PRIMARY KEY, filler varchar(1000))',
      `INSERT INTO shop.orders (filler) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 215)
        SELECT repeat('x', 1000) FROM n, n m`,
    ],
    cachedMib: `SELECT count(*) / 64 AS mib FROM information_schema.innodb_buffer_page
      WHERE space = (SELECT space FROM information_schema.innodb_tablespaces WHERE name = 'shop/orders')`,
  },
}

for (const [engine, { problem, list, query, fill, cachedMib }] of Object.entries(ENGINES))
  it(`${engine} starts warm`, { skip: problem ?? false }, async () => {
    await using home = await RegionHome.make([
      '--engine',
      engine,
      '--readers',
      '1',
      '--memory-mib',
      '384',
      '--copies',
      '1',
    ])
    await home.up()
    const folderOf = ({ name }: InstanceStatus) => join(home.root, 'instances', name)
    const on = (instance: InstanceStatus, statement: string) =>
      query(runFolder(folderOf(instance)), instance.port, statement)
    const old = await home.writer()
    const listFile = join(dataDirectoryOf(folderOf(old)), list)
    await assert.rejects(stat(listFile), { code: 'ENOENT' }, 'a small database has no list')
    for (const statement of fill) await on(old, statement)
    const cached = async (instance: InstanceStatus) => Number((await on(instance, cachedMib))[0]?.mib)
    const mib = await cached(old)
    assert(mib > 45, `${mib} MiB`)
    await until('the list is saved', () => stat(listFile).catch(() => undefined), MS_MAX)
    // A commit makes the earlier writes durable.
    await on(old, `CREATE TABLE ${engine === 'mysql' ? 'shop' : 'public'}.later (id int PRIMARY KEY)`)

    process.kill(old.pid!, 'SIGKILL')
    await until('another instance is the writer', async () => (await home.writer()).name !== old.name, MS_MAX)
    await home.succeeds('cluster', 'branch', 'demo', 'copy')
    const { instances } = await home.status()
    assert.equal(instances.length, 3)
    // The list may have been saved when 32 MiB were written.
    for (const instance of instances)
      await until(`${instance.name} is warm`, async () => (await cached(instance).catch(() => 0)) > 25, MS_MAX)
  })
