/** MySQL under sysbench, whose rows are random digits. */
import { join } from 'node:path'
import { socketFile } from '../../src/engine/mysql/files/socket-file.ts'
import { withSession } from '../../src/engine/mysql/sql/session.ts'
import { ADMINISTRATOR } from '../../src/engine/mysql/sql/user-names.ts'
import { PAGE_BYTES, saveHotPages } from '../../src/engine/mysql/supervision/buffer-pool.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { DATABASE, findSysbench, runSysbench } from '../sysbench/program.ts'
import { diskServer, withSides } from '../sysbench/sides.ts'
import type { ColdEngine, Server } from './engine.ts'
import type { ColdSettings } from './settings.ts'

const ROWS_PER_SCALE = 66_000
const SESSION_MS_MAX = 600_000
const SCRIPTS = { select: 'oltp_point_select', update: 'oltp_update_non_index' }

const sql = async ({ run }: Server, statement: string): Promise<unknown> =>
  Object.values((await withSession(run, SESSION_MS_MAX, (query) => query(statement)))[0] ?? {}).at(-1)

export async function mysql({ folder, scale, log }: ColdSettings): Promise<ColdEngine> {
  const sysbench = await findSysbench(log)
  const run = ({ run: socketFolder }: Server, action: string, script: string, clients = 1, seconds = 0) => {
    const options = { 'rand-type': 'uniform', 'report-interval': 1, create_secondary: 'off' }
    const load = { script, clients, seconds, tables: 1, rows: scale * ROWS_PER_SCALE, options }
    return runSysbench(sysbench, { socket: socketFile(socketFolder), user: ADMINISTRATOR }, action, load)
  }
  const status = (server: Server, name: string) => sql(server, `SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_${name}'`)
  const engine: ColdEngine = {
    pageBytes: PAGE_BYTES,
    async fill(server) {
      await sql(server, `CREATE DATABASE ${DATABASE}`)
      await run(server, 'prepare', SCRIPTS.select)
      await until(
        'the pages are written',
        async () => Number(await status(server, 'pages_dirty')) === 0,
        SESSION_MS_MAX,
      )
    },
    async prewarm(server) {
      await sql(server, `SELECT sum(k) FROM ${DATABASE}.sbtest1`)
    },
    async saveHotPages(server) {
      await saveHotPages(server.run)
      await until('the list is saved', async () => `${await status(server, 'dump_status')}`.includes('completed'))
    },
    accepts: (server) => sql(server, 'SELECT true').then(Boolean, () => false),
    async load(server, kind, clients, seconds) {
      const output = await run(server, 'run', SCRIPTS[kind], clients, seconds + 1)
      return Array.from(output.matchAll(/^\[ \d+s \].* tps: ([\d.]+)/gm), ([, tps]) => Number(tps)).slice(0, seconds)
    },
    misses: async (server) => Number(await status(server, 'reads')),
    tableFile: async (server) => join(`${await sql(server, 'SELECT @@datadir')}`, DATABASE, 'sbtest1.ibd'),
    withSides: (parent, sides, memoryMib, use) =>
      withSides({ folder: parent, sides, memoryMib, log }, (started) =>
        use(
          started.map(({ name, target, volume }) => ({
            name,
            run: join(target.socket, '..'),
            port: 0,
            folder: join(parent, name),
            volume,
          })),
        ),
      ),
    async plainStarts(memoryMib, measure) {
      const plain = await diskServer(join(folder, 'plain'), memoryMib)
      try {
        const server = { run: join(plain.socket, '..'), port: 0 }
        await engine.fill(server)
        await engine.prewarm(server)
        const warm = await measure.warmRate(server)
        await engine.saveHotPages(server, '')
        await plain.restart()
        return [{ name: 'ext4, restart', warm, rates: await measure.ratesFromStart(async () => server) }]
      } finally {
        await plain.stop()
      }
    },
  }
  return engine
}
