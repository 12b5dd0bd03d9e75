// e2e: always, alone
/** The plugin that shortens the interval of InnoDB's checkpoints, in a real server. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { ownPluginOptions } from '../../../src/engine/mysql/installation/own-plugins.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { engineAccount } from '../../../src/system/process/account.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { PlainMysql } from '../../support/engines/plain-mysql.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { pause } from '../../support/harness/waiting.ts'

const CHECKPOINT = `SHOW GLOBAL STATUS LIKE 'Innodb_redo_log_checkpoint_lsn'`
/** Half of MySQL's own interval. */
const GAP_MS_MAX = 3500

describe('checkpoints of MySQL', { skip: (await mysqlProblem()) ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-checkpoints-'))
  after(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))

  it('follow each other within seconds while the server is busy', async (t) => {
    const plugins = await ownPluginOptions(await installMysql(engineHome, selectVersion().name, engineAccount()), 'one')
    if (plugins['plugin-load-add'] === undefined) return t.skip('this server gets no plugins')
    const address = `127.${192 + (process.pid % 32)}.${(process.pid >> 5) % 256}.1`
    // Changed pages are written each second, so that a checkpoint can advance.
    const settings = { ...plugins, innodb_max_dirty_pages_pct: '0', innodb_max_dirty_pages_pct_lwm: '0' }
    const server = await PlainMysql.start({ folder, memoryMib: 512, address, port: 13_309, serverId: 1, settings })
    t.after(() => server.stop())

    await server.query(async (query) => {
      await query('CREATE DATABASE shop')
      await query('CREATE TABLE shop.notes (note text)')
      /** When each checkpoint was seen first. */
      const seenAtMs = new Map()
      const hasShortGap = () => {
        const times = [...seenAtMs.values()].slice(1)
        return times.length > 2 && times.at(-1) - times.at(-3) < 2 * GAP_MS_MAX
      }
      for (const endMs = performance.now() + 40_000; !hasShortGap(); await pause(20)) {
        assert(performance.now() < endMs, `checkpoints at ${[...seenAtMs.values()].map(Math.round)} ms`)
        // A checkpoint stays some MiB behind the end of the log.
        await query(`INSERT INTO shop.notes VALUES (REPEAT('x', 60000))`)
        const [checkpoint] = await query(CHECKPOINT)
        seenAtMs.getOrInsert(checkpoint?.Value, performance.now())
      }
    })
  })
})
