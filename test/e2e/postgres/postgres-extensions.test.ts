// e2e: if-time
/** The master user can use languages, foreign data wrappers, routing and pglogical, but gets neither files nor a superuser's rights. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmod, glob, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { completeInstallation, type PostgresBinaries } from '../../../src/engine/postgres/installation/binaries.ts'
import { addDebianPackages } from '../../../src/engine/postgres/installation/debian-build.ts'
import { SUPERUSER } from '../../../src/engine/postgres/sql/role-names.ts'
import { AuroraSurface } from '../../../src/engine/postgres/surface/aurora-surface.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { installed, MASTER, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { fileRequestingMysqlServer, tdsServer } from './foreign-servers.ts'

const onlyWithAll = { skip: !TESTS_ALL && 'only with --all' }
const DENIED = { code: '42501' }
const DOWNLOAD_MS_MAX = 300_000

/** @returns the reason if Debian's packages cannot be installed */
const install = (release: string): Promise<PostgresBinaries | string> =>
  installed(release).catch((error: unknown) => {
    return installProblem(error)
  })

for (const release of TESTS_ALL ? ['15.20', '17.12', '18.6'] : ['17.12']) {
  const binaries = await install(release)
  describe(`extensions of PostgreSQL ${release}`, { skip: typeof binaries === 'string' && binaries }, () => {
    if (typeof binaries === 'string') return
    let instance: PostgresInstance
    let master: pg.Client
    /** A file that the engine could read. */
    let secret: string
    const value = async (statement: string, client = master) =>
      Object.values((await client.query(statement)).rows[0] ?? {})[0]

    before(async () => {
      await completeInstallation(binaries)
      // Together, these need the package index once. The others are requested by their extensions.
      await addDebianPackages(binaries.version, binaries.folder, ['mysql-fdw', 'pltcl', 'tds-fdw'])
      instance = await PostgresInstance.empty('extensions', binaries)
      const parameters = { wal_level: 'logical', shared_preload_libraries: 'pglogical', max_worker_processes: '16' }
      await instance.create()
      await instance.engine.start({ ...instance.configuration, parameters })
      await instance.ensureUsers()
      const socket = { folder: instance.place.folders.run, port: instance.configuration.port }
      const surface = new AuroraSurface(socket, (what, error) => assert.fail(`${what}: ${error}`))
      await surface.install()
      master = await instance.connect()
      await master.query(`GRANT rds_replication TO ${MASTER}`)
      await surface.install()
      secret = join(instance.folder, 'secret')
      await writeFile(secret, 'of the machine', { mode: 0o644 })
    })
    after(async () => {
      await master?.end()
      await instance?.remove()
    })

    it('run functions in Perl, which cannot open files', async () => {
      await master.query(`CREATE EXTENSION jsonb_plperl CASCADE;
        CREATE FUNCTION shout(jsonb) RETURNS text TRANSFORM FOR TYPE jsonb LANGUAGE plperl AS
          $$ use strict; my ($word) = $_[0]{text} =~ /(\\p{Greek}+)/; return uc $word $$`)
      assert.equal(await value(`SELECT shout('{"text": "say αβγ"}')`), 'ΑΒΓ')
      await assert.rejects(master.query(`DO $$ open my $f, '<', '${secret}' $$ LANGUAGE plperl`), /trapped/)
      await assert.rejects(master.query(`SET plperl.on_plperl_init = '1'`), DENIED)
      await assert.rejects(master.query('CREATE EXTENSION plperlu'), /not available/)
      await assert.rejects(master.query('CREATE LANGUAGE own HANDLER plperl_call_handler'), DENIED)
    })

    it('run functions in Tcl, which cannot open files', async () => {
      await master.query(`CREATE EXTENSION pltcl;
        CREATE FUNCTION backwards(text) RETURNS text LANGUAGE pltcl AS 'return [string reverse $1]'`)
      assert.equal(await value(`SELECT backwards('Köln')`), 'nlöK')
      await master.query(`CREATE FUNCTION peek() RETURNS text LANGUAGE pltcl AS 'return [read [open ${secret}]]'`)
      await assert.rejects(master.query('SELECT peek()'), /invalid command name "open"/)
      await assert.rejects(master.query('CREATE EXTENSION pltclu'), /not available/)
    })

    it('read foreign tables over TDS', async () => {
      using server = await tdsServer('Zürich')
      await master.query(`CREATE EXTENSION tds_fdw;
        CREATE SERVER tds FOREIGN DATA WRAPPER tds_fdw
          OPTIONS (servername '127.0.0.1', port '${server.port}', tds_version '7.4', character_set 'UTF-8');
        CREATE USER MAPPING FOR CURRENT_USER SERVER tds OPTIONS (username 'sa', password 'any');
        CREATE FOREIGN TABLE cities (name text) SERVER tds OPTIONS (table_name 'cities')`)
      assert.equal(await value('SELECT name FROM cities'), 'Zürich')
      await assert.rejects(master.query(`ALTER SERVER tds OPTIONS (SET port '65536')`), /up to 65535/)
    })

    it('give mysql_fdw no files and sockets of the machine', async () => {
      await master.query('CREATE EXTENSION mysql_fdw; CREATE SERVER mysql FOREIGN DATA WRAPPER mysql_fdw')
      const add = (option: string) => master.query(`ALTER SERVER mysql OPTIONS (${option})`)
      for (const name of ['mysql_default_file', 'init_command', 'ssl_key', 'ssl_cert', 'ssl_ca', 'ssl_capath'])
        await assert.rejects(add(`${name} '${secret}'`), /is not allowed|invalid option/, name)
      for (const host of ['localhost', '', 'host=127.0.0.1;local_infile=1'])
        await assert.rejects(add(`host '${host}'`), /must be a host name or an address/, host)
      await assert.rejects(master.query('ALTER FOREIGN DATA WRAPPER mysql_fdw NO VALIDATOR'), DENIED)

      const sent: Buffer[] = []
      using server = await fileRequestingMysqlServer(secret, (packet) => sent.push(packet))
      await add(`host '127.0.0.1', port '${server.port}'`)
      await master.query(`CREATE USER MAPPING FOR CURRENT_USER SERVER mysql OPTIONS (username 'any', password 'any');
        CREATE FOREIGN TABLE asking (id int) SERVER mysql OPTIONS (dbname 'any')`)
      await assert.rejects(master.query('SELECT FROM asking'))
      await until('the request for the file is answered', () => sent.length > 0)
      assert.deepEqual(sent.map(String), [''])
    })

    it('read and write tables of MySQL', onlyWithAll, async () => {
      const mysql = await MysqlInstance.running()
      try {
        await mysql.run(`CREATE DATABASE shop; CREATE TABLE shop.items (id int PRIMARY KEY, name text);
          INSERT INTO shop.items VALUES (1, 'tea'); ALTER USER ${mysql.master.name} REQUIRE SSL`)
        await master.query(`CREATE EXTENSION IF NOT EXISTS mysql_fdw;
          CREATE SERVER shop FOREIGN DATA WRAPPER mysql_fdw
            OPTIONS (host '${mysql.address.host}', port '${mysql.address.port}', ssl_cipher 'HIGH');
          CREATE USER MAPPING FOR CURRENT_USER SERVER shop
            OPTIONS (username '${mysql.master.name}', password '${mysql.master.password}');
          IMPORT FOREIGN SCHEMA shop FROM SERVER shop INTO public`)
        assert.equal(await value('SELECT name FROM items WHERE id = 1'), 'tea')
        await master.query(`INSERT INTO items VALUES (2, 'coffee')`)
        assert.match(await mysql.run('SELECT name FROM shop.items WHERE id = 2'), /^coffee/)
      } finally {
        await mysql.remove()
      }
    })

    it('find routes', onlyWithAll, async () => {
      await master.query('CREATE EXTENSION pgrouting CASCADE')
      const edges = 'SELECT * FROM (VALUES (1, 1, 2, 1), (2, 2, 3, 1), (3, 1, 3, 5)) e (id, source, target, cost)'
      assert.equal(
        await value(`SELECT string_agg(node::text, ' ' ORDER BY seq) FROM pgr_dijkstra('${edges}', 1, 3)`),
        '1 2 3',
      )
    })

    it('provide changes to a subscriber of pglogical', async () => {
      const { address, port } = instance.configuration
      const provider = `host=${address} port=${port} dbname=postgres user=${MASTER} password=${instance.masterPassword}`
      await master.query('CREATE DATABASE elsewhere')
      await master.query(`CREATE EXTENSION pglogical;
        CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1), (-1);
        SELECT pglogical.create_node('provider', '${provider}');
        SELECT pglogical.replication_set_add_table('default', 'orders', row_filter := 'id > 0')`)
      // The superuser stands for that of another server.
      const own = { host: instance.place.folders.run, user: SUPERUSER, database: 'elsewhere', ssl: false }
      const subscriber = await instance.connect(own)
      try {
        await subscriber.query(`CREATE EXTENSION pglogical; CREATE TABLE public.orders (id int PRIMARY KEY);
          SELECT pglogical.create_node('subscriber', '${provider.replace('dbname=postgres', 'dbname=elsewhere')}');
          GRANT ALL ON public.orders TO ${MASTER}`)
        await subscriber.query(`SELECT pglogical.create_subscription('orders', '${provider}')`)
        const has = (ids: string) => async () =>
          (await value(`SELECT string_agg(id::text, ' ' ORDER BY id) FROM public.orders`, subscriber)) === ids
        await until('the existing rows are copied', has('1'))
        await master.query('INSERT INTO orders VALUES (2)')
        await until('a new row arrives', has('1 2'))
        await subscriber.query(`SELECT pglogical.drop_subscription('orders')`)
      } finally {
        await subscriber.end()
      }
    })

    it('have no subscriptions of pglogical for the master user, as they run as a superuser', async () => {
      await master.query('CREATE DATABASE guarded')
      const client = await instance.connect({ database: 'guarded' })
      try {
        await assert.rejects(client.query(`CREATE EXTENSION pglogical VERSION '2.4.0'`), /no installation script/)
        await client.query(
          'CREATE SCHEMA pglogical; GRANT ALL ON SCHEMA pglogical TO PUBLIC; CREATE TABLE pglogical.own ()',
        )
        await assert.rejects(client.query('CREATE EXTENSION pglogical'), /must be empty/)
        await client.query(`DROP TABLE pglogical.own; CREATE EXTENSION pglogical; GRANT pg_write_all_data TO ${MASTER}`)
        await assert.rejects(
          client.query(`SELECT pglogical.create_subscription('s', '')`),
          /only be used as a provider/,
        )
        for (const statement of [
          `SELECT pglogical.superuser_create_subscription('s', '')`,
          `INSERT INTO pglogical.subscription (sub_id) VALUES (1)`,
          'ALTER SCHEMA pglogical RENAME TO other',
          'CREATE TABLE pglogical.own ()',
          'ALTER TABLE pglogical.subscription DISABLE ROW LEVEL SECURITY',
        ])
          await assert.rejects(client.query(statement), DENIED, statement)
      } finally {
        await client.end()
      }
    })
  })
}

describe('an installation by an earlier version of Borealis', {
  skip: onlyWithAll.skip || whyNoMount() || false,
}, () => {
  it('gets the further extensions while its cluster runs, although Debian has a later release', async (t) => {
    const binaries = await install('17.12')
    if (typeof binaries === 'string') return t.skip(binaries)
    const root = await mkdtemp(join(tmpdir(), 'borealis-home-'))
    await using home = RegionHome.existing(root, ['--no-demo', '--memory-mib', '128', '--copies', '1'])
    await chmod(root, 0o711)
    await mkdir(enginesFolder(root), { mode: 0o755 })
    const folder = join(enginesFolder(root), 'postgres-17.12-debian')
    execFileSync('cp', ['-a', binaries.folder, folder])
    const later = ['extensions-*', 'usr/lib/links', 'usr/*/postgresql/17/*/*{plperl,pglogical,pgrouting}*']
    for await (const path of glob(later, { cwd: folder })) await rm(join(folder, path), { recursive: true })
    const change = async (path: string, edit: (text: string) => string) =>
      writeFile(join(folder, path), edit(await readFile(join(folder, path), 'utf8')))
    await change('usr/lib/postgresql/17/bin/postgres', (text) => text.replace(/^export PERL5LIB.*\n/m, ''))
    await change('installed-packages', (text) =>
      text
        .replace(/^Package: postgresql-.*(plperl|pglogical|pgrouting).*\n(.+\n)+\n/gm, '')
        .replace(/(^Package: postgresql-17\nVersion: | postgresql-17 \(= )[^)\n]*/gm, '$117.1-1'),
    )

    await home.up()
    await home.succeeds('cluster', 'create', 'old', '--engine-version', '17.12')
    const client = await home.connect('old')
    try {
      const isListed = async () =>
        /pglogical.*plperl/.test((await client.query('SHOW rds.extensions')).rows[0]['rds.extensions'])
      await until('the extensions are listed', isListed, DOWNLOAD_MS_MAX)
      await client.query(`CREATE EXTENSION plperl; CREATE FUNCTION six() RETURNS int LANGUAGE plperl AS 'return 2 * 3'`)
      assert.deepEqual((await client.query('SELECT six()')).rows, [{ six: 6 }])
    } finally {
      await client.end()
    }
  })
})
