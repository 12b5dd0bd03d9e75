// e2e: if-time
/** A region with a MySQL cluster, used as users do: through `borealis mysql`. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { checkActivityStream } from '../../support/api/activity-stream-check.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { PlainMysql } from '../../support/engines/plain-mysql.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { onServer } from '../../support/load/mysql-load.ts'
import { checkBacktrack } from '../../support/region/backtrack-check.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { addBuckets, checkS3, checkTokens } from '../../support/region/region-proxy.ts'
import { findPlainText, temporaryFilesWith } from '../../support/security/plain-text.ts'
import { checkProxyChoice } from './proxy-choice.ts'

/** The volume records the time once a second. */
const TIME_STEP_MS = 1100

/** At its start, for each new writer, and once a second until changes arrive. */
const CONNECTIONS_MAX = 8

const SOURCE = { address: `127.${192 + (process.pid % 32)}.${(process.pid >> 5) % 256}.2`, port: 13_307 }
const SOURCE_PASSWORD = 'secret-of-replica'

describe('a MySQL cluster', { skip: (await mysqlProblem()) ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-plain-'))
  let home: RegionHome
  /** A server outside of the region, from which the cluster replicates. */
  let source: PlainMysql
  before(async () => {
    home = await RegionHome.make(['--engine', 'mysql', '--readers', '1', '--memory-mib', '256', '--copies', '3'])
    addBuckets(home)
    await home.up()
  })
  after(async () => {
    await source?.stop()
    await home?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  })

  /** Runs statements on an instance, the writer by default. @returns the lines of the result */
  const run = async (statements: string, instance?: InstanceStatus): Promise<string> => {
    const host = instance === undefined ? [] : [`--host=${instance.host}`]
    const { status, output } = await home.borealis('mysql', 'demo', ...host, '-BN', '-e', statements)
    if (status !== 0) throw new Error(output)
    return output.trim()
  }

  const reader = async (): Promise<InstanceStatus> => {
    const found = (await home.status()).instances.find(({ role }) => role === 'reader')
    assert(found !== undefined)
    return found
  }

  it('has readers that follow the writer and refuse changes', async () => {
    await run('CREATE DATABASE shop; CREATE TABLE shop.orders (id int PRIMARY KEY); INSERT INTO shop.orders VALUES (1)')
    const from = await reader()
    await until('the reader has the row', async () =>
      run('SELECT count(*) FROM shop.orders', from).then(
        (count) => count === '1',
        () => false,
      ),
    )
    await assert.rejects(run('INSERT INTO shop.orders VALUES (2)', from), /super-read-only/)
    const text = `known text ${process.pid}`
    await run(`CREATE TABLE shop.texts AS SELECT '${text}' AS t`)
    const files = (name: string): string => join(home.root, 'instances', name)
    await until('the reader has received the text', async () => temporaryFilesWith(text, files(from.name)).length > 0)
    assert.deepEqual(findPlainText(text, home.root), { searched: 4, found: [] })
    assert.equal(await run('SELECT @@aurora_server_id', from), from.name)
    const roles = "SELECT GROUP_CONCAT(session_id = 'MASTER_SESSION_ID' ORDER BY 1) FROM mysql.ro_replica_status"
    await until('the reader knows the members of the cluster', async () => (await run(roles, from)) === '0,1')
  })

  it('does not let the master user change the server, or write without the binary log', async () => {
    for (const statement of [
      'SET sql_log_bin = 0',
      'SET GLOBAL sync_binlog = 0',
      "ALTER USER rdsadmin@localhost IDENTIFIED BY 'x'",
      'DROP USER rdsrepladmin',
      "UPDATE mysql.user SET user = 'x'",
      "SELECT 1 INTO OUTFILE '/tmp/borealis-outfile'",
      'SHUTDOWN',
    ])
      await assert.rejects(run(statement), /denied|--secure-file-priv/, statement)
    await run("CREATE USER app IDENTIFIED BY 'secret-of-app'; GRANT ALL ON shop.* TO app")
  })

  it('has a proxy when it is chosen, to which the endpoints lead at once', () => checkProxyChoice(home, run))

  const onSource = (...statements: readonly string[]) =>
    source.query(async (query) => {
      for (const statement of statements) await query(statement)
    })

  const untilReplicated = (id: number) =>
    until(
      `row ${id} of the external source arrives`,
      async () => (await run(`SELECT count(*) FROM outside.orders WHERE id = ${id}`).catch(() => '')) === '1',
      120_000,
    )

  it('replicates from an external source', async () => {
    source = await PlainMysql.start({ folder, memoryMib: 192, serverId: 7, ...SOURCE })
    await onSource(
      `CREATE USER replica@'%' IDENTIFIED BY '${SOURCE_PASSWORD}'`,
      "GRANT REPLICATION SLAVE ON *.* TO replica@'%'",
      'CREATE DATABASE outside',
      'CREATE TABLE outside.orders (id int PRIMARY KEY)',
      'INSERT INTO outside.orders VALUES (1)',
    )
    await run(`CALL mysql.rds_set_external_source_with_auto_position('${SOURCE.address}', ${SOURCE.port}, 'replica',
      '${SOURCE_PASSWORD}', 1); CALL mysql.rds_start_replication`)
    await untilReplicated(1)
  })

  it('has all acknowledged rows after a failover, and its readers follow the new writer', async () => {
    const before = await home.writer()
    let last = 1
    let isKilled = false
    const writes = (async () => {
      // A client that starts slowly reaches the new writer without an error.
      while (!isKilled) {
        await run(`INSERT INTO shop.orders VALUES (${last + 1})`)
        last++
      }
    })().catch(() => {})
    await until('rows are written', () => last > 3)
    assert(before.pid !== null)
    process.kill(before.pid, 'SIGKILL')
    isKilled = true
    await writes
    await until(
      'there is another writer',
      async () => {
        const { name, state } = await home.writer()
        return name !== before.name && state === 'available'
      },
      120_000,
    )
    const ids = (await run('SELECT id FROM shop.orders ORDER BY id')).split('\n').map(Number)
    for (let id = 1; id <= last; id++) assert(ids.includes(id), `row ${id} is missing`)
    await run('INSERT INTO shop.orders VALUES (1000)')
    await until(
      'the old writer has the new row as a reader',
      async () =>
        run('SELECT count(*) FROM shop.orders WHERE id = 1000', await reader()).then(
          (count) => count === '1',
          () => false,
        ),
      120_000,
    )
    assert.match(await run('CHECK TABLE shop.orders EXTENDED'), /status\s+OK/)
    const log = join(home.root, 'instances', (await reader()).name, 'logs', 'mysql-error.log')
    const connections = readFileSync(log, 'utf8').match(/'CHANGE REPLICATION SOURCE TO/g)?.length ?? 0
    assert(connections <= CONNECTIONS_MAX, `the reader was told ${connections} times to follow a writer`)
  })

  it('sends all statements to an activity stream, which users cannot forge', async () => {
    const forged = ['2026-12-21T00:00:00.123456Z\t    9 Query\tDROP TABLE forged', '","","DROP TABLE forged']
    const statements = async () => {
      for (const text of forged) await run(`SELECT '\n${text}\n'`)
      for (const server of [undefined, await reader()]) await run("SELECT 'the end of the check'", server)
    }
    const events = await checkActivityStream(home, 'demo', statements, 2)
    const texts = events.map(({ commandText }) => commandText ?? '')
    for (const text of texts) assert.doesNotMatch(text, /^DROP/)
    assert.equal(texts.filter((text) => text.includes('DROP TABLE forged')).length, forged.length)
    const commands = new Set(events.map(({ command }) => command))
    assert.deepEqual([...commands].sort(), ['CONNECT', 'DISCONNECT', 'QUERY'])
  })

  it('continues to replicate from the external source after a failover', async () => {
    await onSource('INSERT INTO outside.orders VALUES (2)')
    await untilReplicated(2)
  })

  it('can be queried as it was, and a dropped table copied back from there', async () => {
    await run('CREATE TABLE shop.lost (id int PRIMARY KEY); INSERT INTO shop.lost VALUES (1), (2)')
    await pause(TIME_STEP_MS)
    const at = new Date().toISOString()
    await pause(TIME_STEP_MS)
    await run('DROP TABLE shop.lost')
    const startedMs = performance.now()
    const past = await home.borealis(
      'mysql',
      'demo',
      '--at',
      at,
      '-BNfe',
      'SELECT count(*) FROM shop.lost; DROP TABLE shop.lost',
    )
    console.log(`a client of an earlier state took ${Math.round(performance.now() - startedMs)} ms`)
    assert.match(past.output, /^2$/m)
    assert.match(past.output, /super-read-only/)
    const dump = await home.borealis('mysqldump', 'demo', '--at', at, '--compact', 'shop', 'lost')
    assert.equal(dump.status, 0, dump.output)
    await run(`USE shop; ${dump.output}`)
    assert.equal(await run('SELECT count(*) FROM shop.lost'), '2')
    await run('CREATE TABLE shop.`new-table` (id int PRIMARY KEY); INSERT INTO shop.`new-table` VALUES (1)')
    await run("CREATE TABLE shop.café (id int); ALTER TABLE shop.orders COMMENT 'altered'")
    const { output: changes } = await home.borealis('diff', 'demo', '--from', at)
    assert.match(changes, /^shop +café +created /m)
    assert.match(changes, /^shop +orders +(?:altered|changed) /m)
    assert.match(changes, /^shop +lost +changed +\d+ KiB$/m)
    assert.match(changes, /^shop +new-table +created +\d+ KiB$/m)
  })

  it('can be branched, and the branch does not replicate from the external source', async () => {
    const output = await home.succeeds('cluster', 'branch', 'demo', 'copy')
    assert.match(output, /Replication into the DB cluster was stopped.*the external source/)
    const identity = await home.borealis('mysql', 'copy', '-BN', '-e', 'SELECT @@server_uuid')
    assert.match(identity.output, /^[\da-f-]{36}$/m)
    assert.notEqual(identity.output.trim(), await run('SELECT @@server_uuid'))
    const rows = await home.borealis('mysql', 'copy', '-BN', '-e', 'SELECT count(*) FROM shop.orders WHERE id = 1000')
    assert.equal(rows.output.trim(), '1')
    await run('UPDATE shop.`new-table` SET id = 2')
    assert.equal(
      (await home.borealis('diff', 'copy', '--with', 'demo')).output,
      'shop.new-table: 1 row only in copy, 1 row only in demo\nONLY IN  id\ncopy     1\ndemo     2\n',
    )
    await onServer(
      home,
      async (query) => {
        assert.deepEqual(await query('SHOW REPLICA STATUS'), [])
        assert.deepEqual(await query('SELECT * FROM mysql.rds_replication_status'), [])
        assert.deepEqual(await query('SELECT host FROM mysql.slave_master_info'), [])
      },
      'copy-1',
    )
  })

  it('loads from S3 and saves there with an IAM role, also after a failover', () => checkS3(home, run))

  it('lets users log in with tokens of IAM', () => checkTokens(home, run))

  it('can be rewound and brought forward again, even if its region is killed meanwhile', () =>
    checkBacktrack(home, run))
})
