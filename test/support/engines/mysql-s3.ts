/** Tests of Aurora's statements for S3 on a MySQL server without a region: `ServiceCalls` answers in this process. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { RegionControl } from '../../../src/control/region-control.ts'
import { MYSQL_PROXY } from '../../../src/engine/mysql/proxy/proxy-settings.ts'
import { TransferFile } from '../../../src/host/transfers/transfer-file.ts'
import { ServiceCalls } from '../../../src/services/engine-calls/service-calls.ts'
import type { S3Server } from '../fakes/s3-server.ts'
import { CLUSTER, startServices } from '../fakes/service-region.ts'
import { until } from '../harness/waiting.ts'
import type { MysqlInstance } from './mysql-instance.ts'

/** It is a child of the supervisor. */
export const proxyOf = (supervisor: number): number =>
  readFileSync(`/proc/${supervisor}/task/${supervisor}/children`, 'utf8')
    .trim()
    .split(' ')
    .map(Number)
    .find((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('proxy-main')) ?? 0

/** @param instance a running server */
export function testMysqlS3(instance: () => MysqlInstance): void {
  describe('statements for S3', () => {
    const resources = new AsyncDisposableStack()
    let plane: RegionControl
    let folder: string
    let s3: S3Server

    before(async () => {
      ;({ plane, folder, s3 } = await startServices(resources, 's3:ListBucket', ['']))
      await mkdir(join(folder, 'files', 'many'))
      const mysql = instance()
      const calls = new ServiceCalls({
        identities: plane.security.identities,
        region: plane.region,
        answer: (_, id, answer) => mysql.engine.answerSqlRequest(id, answer),
      })
      mysql.onReport = () => {
        const { sqlRequests: requests } = mysql.engine.report
        calls.begin([
          { instance: 'one', cluster: CLUSTER, transfer: (id) => TransferFile.of(mysql.transfers, id), requests },
        ])
      }
      await mysql.engine.configure({ parameters: MYSQL_PROXY.settings })
      await until('the proxy accepts clients', () => mysql.engine.report.proxy === true, 20_000)
      await run('CREATE DATABASE s3; CREATE TABLE s3.goods (id int PRIMARY KEY, name varchar(5), price decimal(8, 2))')
    })
    after(async () => {
      await instance().engine.configure({ parameters: {} })
      await resources.disposeAsync()
    })

    const run = (statements: string, login = instance().master): Promise<string> =>
      instance().run(statements, login, [`--host=${MYSQL_PROXY.address(instance().address.host)}`])
    const put = (key: string, text: string) => writeFile(join(folder, 'files', key), text)
    const goods = () => run("SELECT GROUP_CONCAT(id, '=', IFNULL(name, '-'), '=', price ORDER BY id) FROM s3.goods")
    const load = (what: string, rest = '') =>
      `LOAD DATA FROM S3 ${what} INTO TABLE s3.goods FIELDS TERMINATED BY ',' LINES TERMINATED BY '\\n' ${rest}`

    it('load a file, several with a prefix, and those in a manifest', async () => {
      await put('a.csv', 'id,name,price\n1,tea,2.5\n2,\\N,3\n')
      await run(load("'s3://files/a.csv'", 'IGNORE 1 LINES'))
      assert.equal(await goods(), '1=tea=2.50,2=-=3.00')
      // The first one does not end with a line break.
      await put('many/1', 'header\n3,rum,1')
      await put('many/2', '4,gin,1\n')
      await put('many/3', '')
      await run(load(`PREFIX 's3-${plane.region}://files/many/'`, 'IGNORE 1 LINES'))
      const entries = [{ url: 's3://files/b', mandatory: true }, { url: 's3://files/missing' }]
      await put('list.json', JSON.stringify({ entries }))
      await put('b', '5,ale,1\n')
      await run(load("MANIFEST 's3://files/list.json'"))
      assert.equal(await goods(), '1=tea=2.50,2=-=3.00,3=rum=1.00,4=gin=1.00,5=ale=1.00')
      const history = await run('SELECT load_prefix, file_name, bytes_loaded FROM mysql.aurora_s3_load_history')
      assert.deepEqual(history.split('\n').sort(), [
        's3-local-1://files/many/\ts3-local-1://files/many/1\t14',
        's3-local-1://files/many/\ts3-local-1://files/many/2\t8',
        's3-local-1://files/many/\ts3-local-1://files/many/3\t0',
        's3://files/a.csv\ts3://files/a.csv\t31',
        's3://files/list.json\ts3://files/b\t8',
      ])
    })

    it('load XML', async () => {
      await put('c.xml', '<r><row id="6"><name>soda</name><price>1</price></row></r>')
      await run("/* from a tool */ LOAD XML FROM S3 's3://files/c.xml' INTO TABLE s3.goods; ")
      assert.match(await goods(), /6=soda=1.00$/)
    })

    it('fail as a whole, as any other statement does', async () => {
      const before = await goods()
      await put('long', '7,ok,1\n8,too long,1\n')
      await assert.rejects(run(load("'s3://files/long'")), /Data too long for column 'name' at row 2/)
      await put('twice', '7,ok,1\n1,tea,1\n')
      await assert.rejects(run(load("'s3://files/twice'")), /Duplicate entry '1'/)
      await run(`START TRANSACTION; ${load("'s3://files/twice' REPLACE")}; ROLLBACK`)
      assert.equal(await goods(), before)
      await run(load("'s3://files/twice' IGNORE"))
      assert.match(await goods(), /^1=tea=2.50,.*,7=ok=1.00$/)
    })

    it('join files with the line terminator of the statement, however it is written', async () => {
      await put('joined-1', 'a|b')
      await put('joined-2', 'c|')
      await run('CREATE TABLE s3.joined (v varchar(3))')
      for (const terminator of ["'|'", '0x7c', "X'7C'", "b'1111100'", '0b1111100']) {
        const statement = `LOAD DATA FROM S3 PREFIX 's3://files/joined-' INTO TABLE s3.joined LINES TERMINATED BY ${terminator}`
        assert.equal(await run(`DELETE FROM s3.joined; ${statement}; SELECT v FROM s3.joined`), 'a\nb\nc', terminator)
      }
    })

    it('name the cause when nothing can be loaded', async () => {
      const entries = [{ url: 's3://files/missing', mandatory: true }]
      await put('bad.json', JSON.stringify({ entries }))
      for (const [what, message] of [
        ["'s3://files/missing'", /63985.*the object "missing" does not exist in files/],
        ["'s3://files/../a'", /cannot be a key/],
        ["'s3://other/a'", /the bucket "other" is not available/],
        ["'s3-mars-1://files/a.csv'", /the region must be local-1/],
        ["'s3://files/private/a'", /not authorized to perform s3:GetObject on arn:aws:s3:::files\/private\/a/],
        ["PREFIX 's3://files/nothing'", /there are no objects/],
        ["MANIFEST 's3://files/a.csv'", /the manifest s3:\/\/files\/a.csv/],
        ["MANIFEST 's3://files/bad.json'", /the object "missing" does not exist/],
        ["'/etc/passwd'", /is not a URI such as/],
        ['files', /a URI in quotes must follow/],
      ] as const)
        await assert.rejects(run(load(what)), message, what)
      await assert.rejects(run("LOAD DATA FROM S3 's3://files/a.csv' INTO TABLE s3.missing"), /doesn't exist/)
      await assert.rejects(run("LOAD DATA FROM S3 's3://files/a.csv' INTO s3.goods"), /error in your SQL syntax/)
    })

    it('save what can be loaded again', async () => {
      const before = await goods()
      const query = "SELECT * FROM s3.goods INTO OUTFILE S3 's3://backups/some/prefix/out'"
      await run(`${query} FIELDS TERMINATED BY ',' LINES TERMINATED BY '\\n' MANIFEST ON`)
      await assert.rejects(run(query), /out.manifest exists already: use OVERWRITE ON/)
      await run(`DELETE FROM s3.goods; ${load("MANIFEST 's3://backups/some/prefix/out.manifest'")}`)
      assert.equal(await goods(), before)
      await run(`${query} FORMAT TEXT HEADER OVERWRITE ON`)
      assert.match(
        s3.objects.get('some/prefix/out.part_00000')?.toString() ?? '',
        /^id\tname\tprice\n1\ttea\t2.50\n2\t\\N\t/,
      )
    })

    it('save CSV as in RFC 4180', async () => {
      await run(`SELECT 1 AS id, 'say "x",\\n' AS text, NULL AS \`a "b"\` UNION ALL SELECT 2, 'é', 'c' ORDER BY id DESC
        INTO OUTFILE S3 's3://files/out/csv' FORMAT CSV HEADER OVERWRITE ON`)
      const text = await readFile(join(folder, 'files/out/csv.part_00000'), 'utf8')
      assert.equal(text, 'id,text,"a ""b"""\n2,"é","c"\n1,"say ""x"",\n",\n'.replace('id,text', '"id","text"'))
    })

    it('read backslashes as the session does', async () => {
      const output = await run(String.raw`SET sql_mode = 'NO_BACKSLASH_ESCAPES';
        SELECT 'C:\' INTO OUTFILE S3 's3://files/out/plain' FORMAT CSV;
        SELECT 1 AS a, 2 AS b INTO OUTFILE S3 's3://files/out/text' FORMAT TEXT HEADER FIELDS TERMINATED BY '\t';
        SELECT LENGTH('\'), 'aurora_version()'`)
      assert.equal(await readFile(join(folder, 'files/out/plain.part_00000'), 'utf8'), '"C:\\"\n')
      assert.equal(await readFile(join(folder, 'files/out/text.part_00000'), 'utf8'), 'a\\tb\n1\\t2\n')
      assert.equal(output, '1\taurora_version()')
    })

    it('ignore the quoting that a procedure has set for itself', async () => {
      await run(String.raw`CREATE PROCEDURE s3.strict() SET sql_mode = 'NO_BACKSLASH_ESCAPES'; CALL s3.strict();
        SELECT 1 AS a, 2 AS b INTO OUTFILE S3 's3://files/out/tabs' FORMAT TEXT HEADER FIELDS TERMINATED BY '\t'`)
      assert.equal(await readFile(join(folder, 'files/out/tabs.part_00000'), 'utf8'), 'a\tb\n1\t2\n')
    })

    it('convert text in CSV to the character set, also beside binary columns', async () => {
      await run(`SELECT 1.5, _latin1 X'e9', BINARY 'b', NULL
        INTO OUTFILE S3 's3://files/out/mixed' CHARACTER SET utf8mb4 FORMAT CSV`)
      assert.equal(await readFile(join(folder, 'files/out/mixed.part_00000'), 'utf8'), '1.5,"é","b",\n')
    })

    it('refuse to save where that is not allowed', async () => {
      const save = (rest: string) => run(`SELECT 1 INTO OUTFILE S3 ${rest}`)
      await assert.rejects(save("'s3://files/private/x'"), /not authorized to perform s3:PutObject/)
      await assert.rejects(save("'s3://files/x' FORMAT JSON"), /the FORMAT must be CSV or TEXT/)
      await assert.rejects(save("'s3://files/x' FORMAT CSV FIELDS TERMINATED BY 'x'"), /cannot have FIELDS/)
      await assert.rejects(run("SELECT * FROM s3.missing INTO OUTFILE S3 's3://files/x'"), /doesn't exist/)
    })

    it("need Aurora's roles", async () => {
      const user = { name: 'clerk', password: 'secret-of-clerk' }
      await run(`CREATE USER clerk IDENTIFIED BY '${user.password}'; GRANT ALL ON s3.* TO clerk`)
      const save = "SELECT 1 INTO OUTFILE S3 's3://files/clerk' OVERWRITE ON"
      await assert.rejects(run(load("'s3://files/b' REPLACE"), user), /you need the role AWS_LOAD_S3_ACCESS/)
      await run('GRANT AWS_LOAD_S3_ACCESS TO clerk')
      await run(load("'s3://files/b' REPLACE"), user)
      await assert.rejects(run(save, user), /you need the role AWS_SELECT_S3_ACCESS/)
      await run('GRANT AWS_SELECT_S3_ACCESS TO clerk')
      await run(save, user)
      for (const path of ['/etc/passwd', join(instance().transfers, '..', 'server.key')])
        assert.equal(await run(`SELECT LOAD_FILE('${path}')`, user), 'NULL')
    })

    it('leave no data behind', async () => {
      await writeFile(join(instance().transfers, 'left'), 'by a proxy that was killed')
      process.kill(proxyOf(process.pid), 'SIGKILL')
      await until('the proxy was restarted', () => run('SELECT 1').catch(() => undefined), 60_000)
      await until('the file is removed', async () => !(await readdir(instance().transfers)).includes('left'))
      const names = await readdir(instance().transfers)
      assert.deepEqual(
        names.filter((name) => name !== 'topology.json'),
        [],
      )
    })
  })
}
