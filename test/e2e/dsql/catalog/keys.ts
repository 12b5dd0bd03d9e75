import assert from 'node:assert/strict'
import { it } from 'node:test'
import { bothCommit, bothReturn, type Context, conflicts, race } from './context.ts'

export function uniqueKeyTests(c: Context): void {
  it('the same unique value commits once, however it is written', async () => {
    const spellings = {
      n: ['numeric', '1.0', '1.00'],
      f: ['float8', '0', '-0'],
      i: ['interval', '1 day', '24 hours'],
      c: ['bpchar', 'a', 'a  '],
      z: ['timestamptz', '2030-01-01 12:00+00', '2030-01-01 14:00+02'],
      j: ['jsonb', '{"a": 1.0, "b": 2}', '{"b": 2, "a": 1}'],
      t: ['text', 'same', 'same'],
    }
    const columns = Object.entries(spellings).map(([name, [type]]) => `${name} ${type} UNIQUE`)
    await c.a.ddl(`CREATE TABLE spelled (${columns.join()})`, 'CREATE TABLE priced (price numeric PRIMARY KEY)')
    for (const [name, [, one, other]] of Object.entries(spellings))
      await conflicts(
        c,
        `INSERT INTO spelled (${name}) VALUES ('${one}')`,
        `SET LOCAL TimeZone = 'Asia/Tokyo'; INSERT INTO spelled (${name}) VALUES ('${other}')`,
      )
    await bothReturn(c, 'SELECT count(*) FROM spelled', ['7'])
    await conflicts(c, 'INSERT INTO priced VALUES (2.5)', 'INSERT INTO priced VALUES (2.50)')
    await bothCommit(c, 'INSERT INTO priced VALUES (1)', 'INSERT INTO priced VALUES (-1)')
  })

  it('expressions, predicates, generated columns and nulls count as in the index', async () => {
    await c.a.ddl(
      `CREATE TABLE people (id int PRIMARY KEY, email text, share int, row_key int, old int,
        twice int GENERATED ALWAYS AS (old / 2) STORED UNIQUE)`,
      'CREATE UNIQUE INDEX ASYNC ON people (lower(email))',
      'CREATE UNIQUE INDEX ASYNC ON people ((100 / share)) WHERE share <> 0',
      'CREATE TABLE single (a int, b int, UNIQUE NULLS NOT DISTINCT (a, b))',
    )
    const insert = (id: number, column: string, value: string | number): string =>
      `INSERT INTO people (id, ${column}) VALUES (${id}, '${value}')`
    await conflicts(c, insert(1, 'email', 'Ann@x'), insert(2, 'email', 'ann@X'))
    await conflicts(c, insert(3, 'share', 60), insert(4, 'share', 70))
    await bothCommit(c, insert(5, 'share', 0), insert(6, 'share', 0))
    await conflicts(c, insert(7, 'old', 4), insert(8, 'old', 5))
    await conflicts(c, `UPDATE people SET email = 'b' WHERE id = 5`, `UPDATE people SET email = 'B' WHERE id = 6`)
    await conflicts(c, 'INSERT INTO single VALUES (1, NULL)', 'INSERT INTO single VALUES (1, NULL)')
    await bothCommit(
      c,
      `SAVEPOINT s; ${insert(9, 'old', 8)}; ROLLBACK TO s; ${insert(10, 'old', 20)}`,
      insert(9, 'old', 8),
    )
  })

  it('the keys follow renamed and dropped columns and indexes', async () => {
    await c.a.ddl('CREATE TABLE renamed (id int PRIMARY KEY, a text CONSTRAINT u UNIQUE, b text UNIQUE)')
    await c.b.ddl('ALTER TABLE renamed RENAME a TO "A b"', 'ALTER TABLE renamed DROP COLUMN b')
    await conflicts(c, `INSERT INTO renamed VALUES (1, 'x')`, `INSERT INTO renamed VALUES (2, 'x')`)
    await c.a.ddl('ALTER TABLE renamed DROP CONSTRAINT u')
    await bothCommit(c, `INSERT INTO renamed VALUES (3, 'y')`, `INSERT INTO renamed VALUES (4, 'y')`)
    await c.a.ddl('DROP TABLE renamed')
  })

  it('a table without a primary key takes equal rows, and loses no update', async () => {
    await c.a.ddl('CREATE TABLE heap (at timestamptz, n int)')
    await bothCommit(c, `INSERT INTO heap VALUES ('2030-01-01', 1)`, `INSERT INTO heap VALUES ('2030-01-01', 1)`)
    await conflicts(c, `SET LOCAL TimeZone = 'Asia/Tokyo'; SELECT FROM heap FOR UPDATE`, 'UPDATE heap SET n = n')
    await conflicts(c, 'UPDATE heap SET n = n + 1', 'UPDATE heap SET n = n + 1')
    await bothReturn(c, 'SELECT n FROM heap', ['2', '2'])
  })
}

export function foreignKeyTests(c: Context): void {
  const ORPHANS = 'SELECT count(*) FROM child WHERE parent NOT IN (SELECT id FROM parent)'

  it('a parent is not deleted or renumbered while its child is inserted', async () => {
    await c.a.ddl('CREATE TABLE parent (id bigint PRIMARY KEY, note text)', 'CREATE TABLE child (parent int)')
    await c.a.run('INSERT INTO parent SELECT generate_series(0, 40)')
    await c.a.ddl('ALTER TABLE child ALTER parent SET DEFAULT 0')
    let id = 0
    for (const clause of [
      '',
      'ON DELETE RESTRICT ON UPDATE RESTRICT',
      'ON DELETE CASCADE ON UPDATE CASCADE',
      'ON DELETE SET NULL ON UPDATE SET DEFAULT',
      'DEFERRABLE INITIALLY DEFERRED',
    ]) {
      await c.a.ddl(`ALTER TABLE child ADD CONSTRAINT f FOREIGN KEY (parent) REFERENCES parent ${clause} NOT VALID`)
      await conflicts(c, `DELETE FROM parent WHERE id = ${++id}`, `INSERT INTO child VALUES (${id})`)
      await conflicts(c, `INSERT INTO child VALUES (${++id})`, `UPDATE parent SET id = -id WHERE id = ${id}`)
      await bothReturn(c, ORPHANS, ['0'])
      if (!clause.startsWith('DEFERRABLE')) await c.b.ddl('ALTER TABLE child DROP CONSTRAINT f')
    }
  })

  it('a deletion fails after a child that its snapshot lacks has committed', async () => {
    await c.b.session.begin()
    await c.b.session.query('DELETE FROM parent WHERE id = 20')
    await c.a.run('INSERT INTO child VALUES (20)')
    await assert.rejects(c.b.session.commit(), { code: /^(Conflict|23503|40001)$/ })
    await bothReturn(c, ORPHANS, ['0'])
  })

  it('children do not conflict with each other, or with other columns of their parent', async () => {
    await bothCommit(c, 'INSERT INTO child VALUES (21)', 'INSERT INTO child VALUES (21)')
    await bothCommit(c, 'INSERT INTO child VALUES (21)', `UPDATE parent SET note = 'new' WHERE id = 21`)
    await bothCommit(c, 'INSERT INTO child VALUES (22)', 'DELETE FROM parent WHERE id = 23')
    const neighbour = await c.cluster.connect(0)
    const insert = 'INSERT INTO child VALUES (21)'
    assert.equal(await race([c.a, insert], [neighbour, insert]), 'committed')
  })

  it('a deferred violation is refused at commit', async () => {
    await assert.rejects(c.a.run('INSERT INTO child VALUES (99)'), { code: '23503' })
    await c.a.run('INSERT INTO child VALUES (99); INSERT INTO parent VALUES (99)')
  })
}

export function rowLockTests(c: Context): void {
  const lock = (id: number, mode = 'UPDATE'): string => `SELECT FROM account WHERE id = ${id} FOR ${mode}`
  const update = (id: number): string => `UPDATE account SET n = n + 1 WHERE id = ${id}`

  it('FOR UPDATE of one row commits on one side, also without a change', async () => {
    await c.a.ddl(
      'CREATE TABLE account (id int PRIMARY KEY, n int DEFAULT 0)',
      'CREATE VIEW accounts AS SELECT * FROM account',
      `CREATE FUNCTION take(wanted int) RETURNS void LANGUAGE plpgsql AS $$
        BEGIN PERFORM FROM account WHERE id = wanted FOR UPDATE; EXCEPTION WHEN division_by_zero THEN END $$`,
    )
    await c.a.run('INSERT INTO account SELECT generate_series(1, 9)')
    for (const locking of [
      lock(1),
      'SELECT FROM account x JOIN account y ON y.id = x.id + 1 WHERE y.id = 2 FOR UPDATE OF x',
      `SELECT count(*) FROM (${lock(1)}) AS locked`,
      `WITH locked AS (${lock(1)}) SELECT FROM locked`,
      'SELECT FROM accounts ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED',
      'SELECT take(1)',
      `SAVEPOINT s; ${lock(1)}; RELEASE s`,
    ]) {
      await conflicts(c, locking, lock(1))
      await bothCommit(c, locking, lock(2))
    }
    await bothCommit(c, `${lock(3)}; SAVEPOINT s; ${lock(1)}; ROLLBACK TO s`, lock(1))
  })

  it('the modes conflict as in PostgreSQL', async () => {
    await conflicts(c, lock(1), update(1))
    await conflicts(c, lock(1), lock(1, 'KEY SHARE'))
    await conflicts(c, `${lock(1)}; ${update(1)}`, lock(1, 'KEY SHARE'))
    await conflicts(c, lock(1, 'SHARE'), update(1))
    await conflicts(c, lock(1, 'NO KEY UPDATE'), lock(1, 'NO KEY UPDATE'))
    await conflicts(c, lock(9, 'KEY SHARE'), 'DELETE FROM account WHERE id = 9')
    await bothCommit(c, lock(1, 'KEY SHARE'), update(1))
    await bothCommit(c, lock(1, 'KEY SHARE'), lock(1, 'NO KEY UPDATE'))
    await bothCommit(c, lock(1, 'SHARE'), lock(1, 'SHARE'))
  })

  it('a shared lock counts when the row has changed since, and locks of other sessions do not count', async () => {
    const neighbour = await c.cluster.connect(0)
    await Promise.all([c.a.session.begin(), c.b.session.begin(), neighbour.session.begin()])
    await neighbour.session.query(`${lock(4, 'KEY SHARE')}; SAVEPOINT s; ${lock(5)}; RELEASE s`)
    await c.a.session.query(lock(4, 'KEY SHARE'))
    await c.b.session.query(lock(5))
    await c.b.session.commit()
    await c.b.run(update(4))
    await c.a.session.commit()
    await neighbour.session.rollback()

    await c.a.session.begin()
    await c.a.session.query(lock(4, 'KEY SHARE'))
    await c.b.run(update(4))
    await c.b.run(lock(4))
    await assert.rejects(c.a.session.commit(), { code: 'Conflict' })
  })
}
