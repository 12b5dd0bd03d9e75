// e2e: if-time
/** The temporary servers of MySQL's data directories. `physical-imports.test.ts` imports one into a region. */
import assert from 'node:assert/strict'
import { renameSync, writeFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { DATA_DIRECTORIES } from '../../../src/engine/mysql/migration/physical/data-directories.ts'
import { withSession } from '../../../src/engine/mysql/sql/session.ts'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { MysqlSource } from '../../support/engines/mysql-source.ts'
import { listChanges, shutDown, withBackup } from '../../support/migration/physical-backups.ts'

const SESSION_MS_MAX = 60_000
const TABLE = 'CREATE DATABASE shop; CREATE TABLE shop.kept (id int); INSERT INTO shop.kept VALUES (1)'
const STATE = `SELECT CONCAT_WS(' ', LEFT(@@version, 3), COUNT(*), @@event_scheduler) AS state FROM shop.kept`

/** @returns the server's state, and the notes */
const read = (path: string) =>
  withBackup(DATA_DIRECTORIES, path, async ({ source, findings }) => {
    const [row] = await withSession(source.host, SESSION_MS_MAX, (query) => query(STATE))
    return [row?.state, ...findings.map(({ text }) => text)]
  })

describe('a data directory', { skip: findCondaClient() === undefined && 'micromamba is not installed' }, () => {
  it('is opened without its configuration, once its server has stopped', async () => {
    await using source = await MysqlSource.start({ series: '8.0', settings: { partial_revokes: 'ON' } })
    const data = join(source.folder, 'data')
    await source.query(`${TABLE}; SET PERSIST event_scheduler = ON; INSTALL COMPONENT 'file://component_validate_password';
      REVOKE INSERT ON mysql.* FROM migrator; XA START 'x', 'y'; DELETE FROM shop.kept; XA END 'x', 'y'; XA PREPARE 'x', 'y'`)
    await assert.rejects(read(data), /is running/)
    await shutDown(source)
    const files = listChanges(data)
    assert.deepEqual(await read(data), ['8.0 1 OFF', 'the prepared XA transaction 0x7879 is rolled back'])
    assert.equal(listChanges(data), files)
  })

  it('needs the files of tables with a DATA DIRECTORY', async () => {
    await using outside = await mkdtempDisposable(join(tmpdir(), 'borealis-outside-'))
    await using source = await MysqlSource.start({ series: '8.0', settings: { innodb_directories: outside.path } })
    await source.query(TABLE.replace('(id int)', `(id int) DATA DIRECTORY '${outside.path}'`))
    const data = await shutDown(source)
    await assert.rejects(read(data), /lacks the tablespace .*kept.ibd: copy the file/)
    renameSync(join(outside.path, 'shop/kept.ibd'), join(data, 'shop/kept.ibd'))
    assert.deepEqual(await read(data), ['8.0 1 OFF'])
  })

  it('can come from CLONE, and have lower-case names', async () => {
    await using server = await MysqlInstance.running({ lower_case_table_names: '1' }, '8.4')
    const clone = join(server.logs, 'clone')
    await server.run(TABLE)
    await server.asAdministrator(async (query) => {
      await query("INSTALL PLUGIN clone SONAME 'mysql_clone.so'")
      await query(`CLONE LOCAL DATA DIRECTORY '${clone}'`)
    })
    assert.match(`${await read(clone)}`, /^8.4 1 OFF,CLONE leaves/)
  })

  it('of 5.7 is read by 8.0', async () => {
    await using source = await MysqlSource.start({ series: '5.7' })
    await source.query(TABLE)
    assert.deepEqual(await read(await shutDown(source)), ['8.0 1 OFF', 'MySQL 8.0 reads the data, which is of 5.7'])
  })

  it('is refused if no server here can open it', async () => {
    await using directory = await mkdtempDisposable(join(tmpdir(), 'borealis-foreign-'))
    const page = Buffer.alloc(16_384)
    writeFileSync(join(directory.path, 'ibdata1'), page)
    await assert.rejects(read(directory.path), /MariaDB.*import the URL/)
    page.writeUInt32BE(990_100, 8)
    writeFileSync(join(directory.path, 'mysql.ibd'), page)
    await assert.rejects(read(directory.path), /MySQL 99.1.0, which Borealis cannot run/)
    writeFileSync(join(directory.path, 'xtrabackup_checkpoints'), 'backup_type = full-backuped\n')
    await assert.rejects(read(directory.path), /xtrabackup --prepare/)
  })
})
