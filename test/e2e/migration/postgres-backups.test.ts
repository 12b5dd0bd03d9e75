// e2e: if-time
/** The temporary servers of PostgreSQL's physical backups. `physical-imports.test.ts` imports one into a region. */
import assert from 'node:assert/strict'
import { chownSync, existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { withSource } from '../../../src/engine/postgres/migration/connection/sessions.ts'
import { BASE_BACKUPS } from '../../../src/engine/postgres/migration/physical/base-backups.ts'
import { until } from '../../support/harness/waiting.ts'
import { listChanges, withBackup } from '../../support/migration/physical-backups.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'

const ROWS = 'SELECT count(*)::int AS rows FROM kept'

const read = (path: string, statement = ROWS) =>
  withBackup(BASE_BACKUPS, path, async ({ source, findings }) => ({
    result: await withSource(source, 'postgres', (session) => session.query(`SET search_path = public; ${statement}`)),
    notes: findings.map(({ text }) => text),
  }))

describe('a base backup', () => {
  let source: PostgresSource
  const at = (...names: string[]): string => join(source.folder, ...names)
  const backUp = (...options: string[]) =>
    source.run('pg_basebackup', '-d', source.url, '--checkpoint=fast', '--no-sync', ...options)

  /** Expects a refusal while a file is missing, or has other content. */
  async function refusesWith(
    backup: string,
    file: string,
    change: ((bytes: Buffer) => Buffer) | null,
    message: RegExp,
  ) {
    renameSync(at(backup, file), at('aside'))
    if (change !== null) writeFileSync(at(backup, file), change(readFileSync(at('aside'))))
    await assert.rejects(read(at(backup)), message).finally(() => renameSync(at('aside'), at(backup, file)))
  }

  before(async () => {
    source = await PostgresSource.start({ settings: { max_prepared_transactions: '1' } })
    mkdirSync(at('space'))
    chownSync(at('space'), statSync(at()).uid, statSync(at()).gid)
    for (const statement of [
      `CREATE TABLESPACE far LOCATION '${at('space')}'`,
      'CREATE TABLE kept TABLESPACE far AS SELECT generate_series(1, 1000); CREATE UNLOGGED TABLE scratch ()',
      "BEGIN; TRUNCATE kept; PREPARE TRANSACTION 'undecided'",
      "ALTER SYSTEM SET shared_preload_libraries = 'absent'",
      "ALTER DATABASE postgres SET session_preload_libraries = 'absent'",
    ])
      await source.query(statement)
    await backUp('-D', 'plain', '-R', `--waldir=${at('wal')}`, `-T${at('space')}=${at('moved')}`)
    await backUp('-D', 'tar', '-R', '-Ft', '-Z1')
  })
  after(() => source.remove())

  for (const name of ['plain', 'tar/base.tar.gz'])
    it(`is opened from ${name} without its configuration, and stays unchanged`, async () => {
      const files = listChanges(at(name))
      assert.deepEqual(await read(at(name)), {
        result: [{ rows: 1000 }],
        notes: [
          'database postgres: prepared transactions are rolled back: undecided',
          'database postgres: unlogged tables are empty in a base backup: public.scratch',
        ],
      })
      assert.equal(listChanges(at(name)), files)
    })

  it('reaches neither the files nor the port of its original', async () => {
    await withBackup(BASE_BACKUPS, at('tar'), (server) =>
      withSource(server.source, 'postgres', async ({ query }) => {
        await assert.rejects(query(`SELECT pg_ls_dir('${at()}')`), /No such file/)
        await assert.rejects(
          query(`CREATE SUBSCRIPTION s CONNECTION '${source.url.replaceAll("'", "''")}' PUBLICATION p`),
          /Network is unreachable/,
        )
      }),
    )
  })

  it('is refused without its WAL or a tablespace', async () => {
    await refusesWith('tar', 'pg_wal.tar.gz', null, /lacks WAL.*--wal-method=stream/)
    await refusesWith('tar', '16384.tar.gz', null, /lacks the tablespace with OID 16384/)
    await refusesWith('plain', '../moved', null, /lacks the tablespace with OID 16384/)
  })

  it('is refused if it is damaged', async () => {
    await refusesWith('plain', 'pg_xact/0000', (bytes) => bytes.fill(0), /damaged: checksum mismatch/)
    await refusesWith('plain', 'backup_manifest', (bytes) => bytes.subarray(0, 5000), /damaged/)
    await refusesWith('tar', 'base.tar.gz', (bytes) => bytes.subarray(0, 100_000), /unexpected end/)
  })

  it('is refused for a version that cannot run', async () => {
    await refusesWith('plain', 'PG_VERSION', () => Buffer.from('12\n'), /PostgreSQL 12.*import its URL/)
  })

  it('is not replaced by the directory of a running or crashed server', async () => {
    await assert.rejects(read(at('data')), /is running/)
    await source.kill()
    await assert.rejects(read(at('data')), /has crashed/)
  })
})

for (const major of [13, 16, 18])
  it(`opens the directory of a stopped PostgreSQL ${major}, whatever locales the host has`, async (t) => {
    const source = await PostgresSource.start({ major })
    t.after(() => source.remove())
    await source.query(
      `CREATE TABLE kept AS SELECT 1; UPDATE pg_database SET datcollate = 'de_DE.UTF-8', datctype = 'de_DE.UTF-8'`,
    )
    const processFile = join(source.folder, 'data/postmaster.pid')
    process.kill(Number.parseInt(readFileSync(processFile, 'utf8'), 10), 'SIGINT')
    await until('the server has shut down', () => !existsSync(processFile))
    assert.deepEqual((await read(join(source.folder, 'data'))).result, [{ rows: 1 }])
  })
