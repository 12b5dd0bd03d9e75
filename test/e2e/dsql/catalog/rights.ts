import assert from 'node:assert/strict'
import { it } from 'node:test'
import { bothReturn, type Context, conflicts } from './context.ts'

const MAPPING = { kind: 'role-mapping', text: '' } as const

export function rightsTests(c: Context): void {
  it('AWS IAM GRANT lets an identity log in as a role on every processor', async () => {
    const arn = 'arn:aws:iam::123456789012:role/app'
    const mayLogIn = async (role: string): Promise<boolean> => {
      await c.b.run('SELECT')
      return c.cluster.services[1]!.mayLogIn(role, ['other', arn])
    }
    await c.a.ddl('CREATE ROLE app LOGIN')
    assert.equal(await mayLogIn('app'), false)
    await c.a.ddl({ ...MAPPING, action: 'grant', role: 'app', arn }, { ...MAPPING, action: 'grant', role: 'app', arn })
    assert.equal(await mayLogIn('app'), true)
    const mappings = `SELECT concat_ws(' ', pg_role_name, arn, grantor_pg_role_name) FROM sys.iam_pg_role_mappings`
    await bothReturn(c, mappings, [`app ${arn} admin`])
    await assert.rejects(c.a.ddl('DROP ROLE app'), { code: '2BP01' })
    const superuser = c.cluster.cluster.processor(0).postgres.superuser
    for (const role of [superuser, 'dsql_applier', 'admin'])
      await assert.rejects(c.a.ddl({ ...MAPPING, action: 'grant', role, arn }), { code: '42501' })
    const app = await c.cluster.connect(1, { user: 'app' })
    await assert.rejects(app.ddl({ ...MAPPING, action: 'grant', role: 'app', arn: `${arn}2` }), { code: '42501' })
    await c.a.ddl({ ...MAPPING, action: 'revoke', role: 'app', arn })
    assert.equal(await mayLogIn('app'), false)
  })

  it('DDL in functions and DO blocks is refused, also without an event trigger', async () => {
    await c.a.ddl('CREATE TABLE guarded (id int PRIMARY KEY, code int UNIQUE)')
    for (const statement of [
      'CREATE TABLE hidden ()',
      'DROP TABLE guarded',
      'GRANT ALL ON guarded TO app',
      'CREATE ROLE hidden',
      'ALTER ROLE app NOLOGIN',
      'GRANT app TO admin',
      'ALTER ROLE app SET search_path = site',
      `COMMENT ON ROLE app IS 'hidden'`,
      'EXPLAIN ANALYZE CREATE TABLE hidden AS SELECT 1',
      'TRUNCATE guarded',
      'LOCK TABLE guarded',
    ])
      await assert.rejects(c.a.run(`DO $$ BEGIN EXECUTE $s$${statement}$s$; END $$`), { code: '0A000' }, statement)
    await c.a.run('INSERT INTO guarded VALUES (0, 0)')
  })

  it('admin has none of the rights of the service', async () => {
    for (const statement of [
      'SET session_replication_role = replica',
      'SET track_counts = off',
      `SELECT pg_logical_emit_message(true, 'dsql_keys', '[]')`,
      'SELECT lo_creat(-1)',
      'SELECT pg_advisory_lock(1)',
      `SELECT pg_notify('a', 'b')`,
      'TABLE pg_dsql.request_server',
      `SELECT pg_dsql.local_nextval('ticket')`,
      'DELETE FROM sys.jobs',
      'SET ROLE dsql_applier',
    ])
      await assert.rejects(c.a.run(statement), { code: '42501' }, statement)
    const { database } = c.cluster.cluster.processor(0).postgres
    for (const statement of [
      'CREATE TEMPORARY TABLE t ()',
      'ALTER TABLE guarded DISABLE TRIGGER ALL',
      `ALTER DATABASE ${database} SET search_path = public`,
      'ALTER ROLE dsql_applier SET search_path = public',
      'GRANT pg_write_all_data TO admin',
      'CREATE FUNCTION sys.f() RETURNS int RETURN 1',
      `ALTER TABLE guarded ADD CHECK (set_config('session_authorization', 'default', true) <> '')`,
    ])
      await assert.rejects(c.a.ddl(statement), { code: /^(42501|22023)$/ }, statement)
  })

  it('clients can identify the service and their session', async () => {
    await bothReturn(c, `SELECT concat(version(), ', DSQL ', sys.dsql_major_version())`, ['PostgreSQL 16, DSQL 1'])
    const ids = []
    for (const session of [c.a, c.a, c.b]) ids.push(...(await session.values('SELECT sys.current_session_id()')))
    assert.ok(ids[0] === ids[1] && ids[0] !== ids[2], `${ids}`)
  })

  it('appliers run no function of a user, also if the trial was skipped', async () => {
    await c.a.ddl(
      `CREATE FUNCTION fail() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RAISE out_of_memory; END'`,
      'REVOKE ALL ON FUNCTION own FROM PUBLIC',
    )
    const writer = await c.cluster.connect(0)
    await writer.session.begin()
    await writer.session.query('DELETE FROM guarded')
    const prepared = await c.a.prepare('CREATE INDEX ASYNC ON guarded ((code + fail()))')
    await assert.rejects(prepared.commit(), { code: '0A000', message: /function fail/ })
    await writer.session.rollback()
    await c.a.ddl('ALTER TABLE guarded ADD note text')
    await bothReturn(c, `SELECT proacl FROM pg_proc WHERE proname IN ('fail', 'own') ORDER BY proname`, [
      null,
      '{admin=X/admin}',
    ])
  })

  it('the owner of a table cannot switch off its keys, and its triggers fire once', async () => {
    await c.a.ddl(
      `CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.code := NEW.code + 1; RETURN NEW; END'`,
      'CREATE TRIGGER bump BEFORE INSERT ON guarded FOR EACH ROW EXECUTE FUNCTION bump()',
    )
    await c.a.run('INSERT INTO guarded VALUES (1, 10)')
    await bothReturn(c, 'SELECT code FROM guarded WHERE id = 1', ['11'])
    await bothReturn(c, `SELECT trigger_name FROM information_schema.triggers`, ['bump'])
    await assert.rejects(c.a.ddl('ALTER TABLE guarded ENABLE ALWAYS TRIGGER bump'), { code: '0A000' })
    await c.a.ddl('ALTER TABLE guarded DISABLE TRIGGER USER', 'DROP TRIGGER "\x01keys" ON guarded')
    await conflicts(c, 'INSERT INTO guarded VALUES (2, 5)', 'INSERT INTO guarded VALUES (3, 5)')
  })
}
