/** PostgreSQL under pgbench. */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { BUFFERS_SHARE } from '../../src/engine/postgres/defaults/settings.ts'
import { PAGE_BYTES } from '../../src/engine/postgres/files/file-rules.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { saveHotPages } from '../../src/engine/postgres/warming/hot-pages.ts'
import { PlainCluster } from '../cluster/plain-cluster.ts'
import { findPgbench, type Reach, runPgbench } from '../pgbench/load.ts'
import { ask, withSides } from '../pgbench/sides.ts'
import type { ColdEngine, Server } from './engine.ts'
import type { ColdSettings } from './settings.ts'

const ROWS_PER_SCALE = 100_000

const reachOf = ({ run, port }: Server): Reach => ({ socketFolder: run, port, user: SUPERUSER })
const serverOf = ({ socketFolder, port }: Reach): Server => ({ run: socketFolder, port })
const buffersBytes = (memoryMib: number): number => memoryMib * 2 ** 20 * BUFFERS_SHARE
const sql = async (server: Server, statement: string): Promise<unknown> =>
  Object.values((await ask(reachOf(server), statement))[0] ?? {})[0]

export function postgres({ folder, scale, log }: ColdSettings): ColdEngine {
  findPgbench()
  const engine: ColdEngine = {
    pageBytes: PAGE_BYTES,
    async fill(server) {
      await sql(server, `CREATE TABLE pgbench_branches AS SELECT generate_series(1, ${scale}) AS bid`)
      await sql(
        server,
        `CREATE TABLE pgbench_accounts AS
          SELECT aid, aid / ${ROWS_PER_SCALE} AS bid, aid % 9973 AS abalance,
            (md5(aid::text) || ' Main Street ' || md5((-aid)::text))::char(84) AS filler
          FROM (SELECT generate_series(1, ${scale * ROWS_PER_SCALE}) AS aid) ids`,
      )
      const rest = ['ALTER TABLE pgbench_accounts ADD PRIMARY KEY (aid)', 'CREATE EXTENSION pg_prewarm']
      for (const statement of [...rest, 'VACUUM FREEZE ANALYZE', 'CHECKPOINT']) await sql(server, statement)
    },
    async prewarm(server) {
      await sql(server, `SELECT pg_prewarm('pgbench_accounts'), pg_prewarm('pgbench_accounts_pkey')`)
    },
    async saveHotPages(server, dataDirectory) {
      const socket = { folder: server.run, port: server.port }
      await saveHotPages({ socket, dataDirectory, account: await stat(dataDirectory) })
      await sql(server, 'CHECKPOINT')
    },
    accepts: (server) => sql(server, 'SELECT true').then(Boolean, () => false),
    async load(server, kind, clients, seconds) {
      const script = kind === 'select' ? ['-S'] : ['-f', join(import.meta.dirname, 'update.sql'), '-s', `${scale}`]
      const threads = `${Math.min(clients, 2)}`
      // The last second has no reliable report.
      const times = ['-T', `${seconds + 1}`, '-P', '1']
      const { errors } = await runPgbench(reachOf(server), [
        ...script,
        '-n',
        '-c',
        `${clients}`,
        '-j',
        threads,
        ...times,
      ])
      return Array.from(errors.matchAll(/^progress: \S+ s, ([\d.]+) tps/gm), ([, tps]) => Number(tps)).slice(0, seconds)
    },
    misses: async (server) => Number(await sql(server, 'SELECT sum(blks_read) FROM pg_stat_database')),
    tableFile: async (server) =>
      `${await sql(server, `SELECT current_setting('data_directory') || '/' || pg_relation_filepath('pgbench_accounts')`)}`,
    withSides: (parent, names, memoryMib, use) =>
      withSides(
        names,
        { folder: parent, memoryFolder: undefined, buffersBytes: buffersBytes(memoryMib), log },
        0,
        (sides) =>
          use(
            sides.map(({ name, reach, volume }) => ({ name, ...serverOf(reach), folder: join(parent, name), volume })),
          ),
      ),
    async plainStarts(memoryMib, measure) {
      const cluster = await PlainCluster.create(folder, buffersBytes(memoryMib))
      try {
        await engine.fill(serverOf(cluster.reach))
        await cluster.addStandbys(1)
        for (const { reach } of [cluster, ...cluster.standbys]) await engine.prewarm(serverOf(reach))
        const warm = await measure.warmRate(serverOf(cluster.reach))
        const rates = () => measure.ratesFromStart(async () => serverOf(cluster.reach))
        cluster.killPrimary()
        await cluster.promote()
        const promoted = await rates()
        await cluster.primary.stop()
        await cluster.primary.start()
        return [
          { name: 'ext4, standby promoted', warm, rates: promoted },
          { name: 'ext4, restart', warm, rates: await rates() },
        ]
      } finally {
        await cluster.stop()
      }
    },
  }
  return engine
}
