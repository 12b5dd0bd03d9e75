import assert from 'node:assert/strict'
import { after, before, it } from 'node:test'
import type pg from 'pg'
import { DsqlEndpoints } from '../../../support/dsql/dsql-endpoints.ts'

/** Conflicts and notices as clients see them, on a cluster of their own. */
export function endpointTests(): void {
  let endpoints: DsqlEndpoints
  let clients: readonly [pg.Client, pg.Client]

  before(async () => {
    endpoints = await DsqlEndpoints.start()
    clients = await Promise.all([endpoints.connect(0), endpoints.connect(1)])
    await clients[0].query('CREATE TABLE team (id int PRIMARY KEY, name text UNIQUE)')
    await clients[1].query(
      'CREATE TABLE member (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 1), team int REFERENCES team)',
    )
    await clients[0].query('INSERT INTO team SELECT generate_series(1, 3)')
  })
  after(() => endpoints?.stop())

  /** Runs one statement on each endpoint in concurrent transactions. The first commits, so the second must fail. */
  async function secondFails(first: string, second: string, check: string, expected: number): Promise<void> {
    await clients[0].query(`BEGIN; ${first}`)
    await clients[1].query(`BEGIN; ${second}`)
    await clients[0].query('COMMIT')
    await assert.rejects(clients[1].query('COMMIT'), { code: '40001', message: /OC000/ })
    for (const client of clients) assert.equal((await client.query(check)).rowCount, expected, check)
  }

  it('one side gets 40001 when a parent is deleted while its child is inserted', async () => {
    const orphans = 'SELECT FROM member WHERE team NOT IN (SELECT id FROM team)'
    await secondFails('DELETE FROM team WHERE id = 1', 'INSERT INTO member (team) VALUES (1)', orphans, 0)
    await secondFails('INSERT INTO member (team) VALUES (2)', 'DELETE FROM team WHERE id = 2', orphans, 0)
  })

  it('one side gets 40001 when the same unique value is inserted twice', () =>
    secondFails(
      `INSERT INTO team VALUES (4, 'a')`,
      `INSERT INTO team VALUES (5, 'a')`,
      `SELECT FROM team WHERE name = 'a'`,
      1,
    ))

  it('one side gets 40001 when one row is selected FOR UPDATE on both sides', () => {
    const lock = 'SELECT FROM team WHERE id = 3 FOR UPDATE'
    return secondFails(lock, lock, lock, 1)
  })

  it('DDL that AWS refuses works, with a notice', async () => {
    const [client] = clients
    const notices: string[] = []
    client.on('notice', ({ severity, message }) => notices.push(`${severity} ${message?.split(':')[0]}`))
    await client.query('CREATE TABLE "Used" (id int PRIMARY KEY, "using" int, spare int)')
    for (const [statement, expected] of Object.entries({
      'CREATE INDEX ASYNC /* USING */ "USING" ON "Used" ("using" NULLS FIRST)': [],
      'CREATE INDEX ASYNC ON "Used" using BTREE (spare DESC)': ['USING btree in CREATE INDEX', 'DESC in index keys'],
      'ALTER TABLE "Used" DROP spare': [],
      'ALTER TABLE "Used" DROP COLUMN id': ['dropping the primary key column "id"'],
    })) {
      await client.query(statement)
      assert.deepEqual(
        notices.splice(0),
        expected.map((subject) => `NOTICE AWS refuses ${subject}`),
      )
    }
  })
}
