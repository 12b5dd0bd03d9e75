import { join } from 'node:path'
import pg from 'pg'
import { checkRelations } from '../engines/database-checks.ts'
import { connectAsSuperuser } from '../engines/postgres-instance.ts'
import type { ChaosClient, ChaosDatabase, Payment, SeenState } from './chaos-database.ts'
import { clientConfig, EndpointClient } from './endpoint-client.ts'

const ENTRY = `
  WITH known AS (INSERT INTO authors VALUES ($1) ON CONFLICT DO NOTHING)
  INSERT INTO ledger VALUES ($1, $2, $3, $4, $5)`

/** One statement, one snapshot. */
const SNAPSHOT = `
  SELECT pg_is_in_recovery() AS "isReader",
    (SELECT sum(balance)::int FROM accounts) AS balance,
    (SELECT array_agg(ARRAY[author, last, count] ORDER BY author) FROM (
      SELECT author, max(entry) AS last, count(*)::int AS count
      FROM (SELECT author FROM authors ORDER BY author DESC LIMIT $1) a JOIN ledger USING (author)
      GROUP BY author) seen) AS authors,
    (SELECT json_object_agg(key, items) FROM (SELECT * FROM arrays ORDER BY key DESC LIMIT $2) a) AS arrays,
    (SELECT json_object_agg(key, items) FROM (SELECT * FROM texts ORDER BY key DESC LIMIT $2) t) AS texts`

function itemsOf(items: unknown): readonly number[] {
  if (typeof items === 'string') return items.split(' ').map(Number)
  return Array.isArray(items) ? items.map(Number) : []
}

class PostgresClient implements ChaosClient {
  readonly #client: EndpointClient

  constructor(client: EndpointClient) {
    this.#client = client
  }

  async begin(isolation?: 'serializable'): Promise<void> {
    await this.#client.query(isolation === undefined ? 'BEGIN' : 'BEGIN ISOLATION LEVEL SERIALIZABLE')
  }

  async commit(): Promise<boolean> {
    return (await this.#client.query('COMMIT')).command === 'COMMIT'
  }

  async rollback(): Promise<void> {
    await this.#client.query('ROLLBACK')
  }

  async addEntry(author: number, entry: number, payment?: Payment): Promise<void> {
    const { debtor = null, creditor = null, amount = null } = payment ?? {}
    await this.#client.query(ENTRY, [author, entry, debtor, creditor, amount])
  }

  async changeBalance(account: number, amount: number): Promise<void> {
    await this.#client.query('UPDATE accounts SET balance = balance + $2 WHERE id = $1', [account, amount])
  }

  /** Lists with an even number are arrays, the others are text. */
  async readList(key: number): Promise<readonly number[]> {
    const text = key % 2 === 0 ? 'SELECT items FROM arrays WHERE key = $1' : 'SELECT items FROM texts WHERE key = $1'
    return itemsOf((await this.#client.query(text, [key])).rows[0]?.items)
  }

  async appendToList(key: number, value: number): Promise<void> {
    await this.#client.query(
      key % 2 === 0
        ? `INSERT INTO arrays VALUES ($1, ARRAY[$2::int])
             ON CONFLICT (key) DO UPDATE SET items = arrays.items || excluded.items`
        : `INSERT INTO texts VALUES ($1, $2::int::text)
             ON CONFLICT (key) DO UPDATE SET items = texts.items || ' ' || excluded.items`,
      [key, value],
    )
  }

  async see(authors: number, lists: number): Promise<SeenState> {
    const [row] = (await this.#client.query(SNAPSHOT, [authors, lists])).rows
    const seen = Object.entries({ ...row.arrays, ...row.texts })
    return {
      isReader: row.isReader,
      balance: row.balance,
      authors: row.authors ?? [],
      lists: new Map(seen.map(([key, items]) => [Number(key), itemsOf(items)])),
    }
  }

  drop(): void {
    this.#client.drop()
  }
}

export const POSTGRES_CHAOS: ChaosDatabase = {
  upArguments: ['--memory-mib', '128'],
  omittedEvents: [],
  schema: (accounts, balance) => [
    'CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)',
    `INSERT INTO accounts SELECT a, ${balance} FROM generate_series(0, ${accounts - 1}) a`,
    'CREATE TABLE authors (author int PRIMARY KEY)',
    'CREATE TABLE ledger (author int, entry int, debtor int, creditor int, amount int, PRIMARY KEY (author, entry))',
    'CREATE TABLE arrays (key int PRIMARY KEY, items int[] NOT NULL)',
    'CREATE TABLE texts (key int PRIMARY KEY, items text NOT NULL)',
    'GRANT ALL ON ALL TABLES IN SCHEMA public TO postgres',
  ],
  loseCommits: ['ALTER ROLE postgres SET synchronous_commit = off'],

  connect: async (login) => new PostgresClient(await EndpointClient.connect(clientConfig(login))),
  isRefusal: (error) =>
    error instanceof pg.DatabaseError && error.severity === 'ERROR' && !/^(XX|58)/.test(error.code ?? ''),
  isReadOnly: (error) => error instanceof pg.DatabaseError && error.code === '25006',

  async asAdministrator(home, instance, use) {
    const { instances } = await home.status()
    const port = instances.find(({ name }) => name === instance)?.port
    if (port === undefined) throw new Error(`there is no instance ${instance}`)
    const client = await connectAsSuperuser(join(home.root, 'instances', instance, 'run'), port)
    try {
      return await use(async (statement) => (await client.query(statement)).rows)
    } finally {
      await client.end()
    }
  },
  isReader: 'pg_is_in_recovery()',
  listTables: ['arrays', 'texts'],
  itemsOf,
  checkTables: async (query) =>
    (await checkRelations({ query: async (text) => ({ rows: await query(text) }) })).problems,
}
