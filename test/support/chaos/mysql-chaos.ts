import { MysqlError, type Row } from '../../../src/engine/mysql/wire/messages.ts'
import { checkNewestPages, checkTables } from '../engines/mysql-checks.ts'
import { MysqlClient } from '../engines/mysql-client.ts'
import { onServer } from '../load/mysql-load.ts'
import type { ChaosClient, ChaosDatabase, Payment, SeenState } from './chaos-database.ts'

const SCHEMA = 'chaos'
const MASTER = 'admin'

/** Clients that have gone keep their locks while their last statement waits for one. */
const LOCK_SECONDS_MAX = 5

/** The server ends, or it cannot say whether the transaction was committed. */
const UNKNOWN_OUTCOMES = [
  0, // Of our protocol code.
  1053, // ER_SERVER_SHUTDOWN
  1180, // ER_ERROR_DURING_COMMIT
  1317, // ER_QUERY_INTERRUPTED
  1598, // ER_BINLOG_LOGGING_IMPOSSIBLE
  3032, // ER_SERVER_OFFLINE_MODE
  3168, // ER_SERVER_ISNT_AVAILABLE
]
/** ER_OPTION_PREVENTS_STATEMENT: `super_read_only`. */
const READ_ONLY = 1290

/** One statement, one snapshot. */
const snapshot = (authors: number, lists: number): string => `
  SELECT @@GLOBAL.super_read_only AS is_reader, (SELECT SUM(balance) FROM accounts) AS balance,
    (SELECT JSON_ARRAYAGG(JSON_ARRAY(author, last, entries)) FROM (
      SELECT author, MAX(entry) AS last, COUNT(*) AS entries
      FROM (SELECT author FROM authors ORDER BY author DESC LIMIT ${authors}) a JOIN ledger USING (author)
      GROUP BY author) seen) AS authors,
    (SELECT JSON_OBJECTAGG(\`key\`, items) FROM (SELECT * FROM arrays ORDER BY \`key\` DESC LIMIT ${lists}) a) AS arrays,
    (SELECT JSON_OBJECTAGG(\`key\`, items) FROM (SELECT * FROM texts ORDER BY \`key\` DESC LIMIT ${lists}) t) AS texts`

/** From an array, or from text with an array or numbers between spaces. */
const itemsOf = (items: unknown): readonly number[] => (String(items ?? '').match(/\d+/g) ?? []).map(Number)

const parsed = (row: Row | undefined, column: string): Readonly<Record<string, unknown>> =>
  JSON.parse(row?.[column] ?? '{}')

class ChaosMysqlClient implements ChaosClient {
  readonly #client: MysqlClient

  constructor(client: MysqlClient) {
    this.#client = client
  }

  async #run(...statements: readonly string[]): Promise<void> {
    for (const statement of statements) await this.#client.query(statement)
  }

  begin(isolation?: 'serializable'): Promise<void> {
    const level = isolation === undefined ? [] : ['SET TRANSACTION ISOLATION LEVEL SERIALIZABLE']
    return this.#run(...level, 'START TRANSACTION')
  }

  async commit(): Promise<boolean> {
    await this.#run('COMMIT')
    return true
  }

  rollback(): Promise<void> {
    return this.#run('ROLLBACK')
  }

  addEntry(author: number, entry: number, payment?: Payment): Promise<void> {
    const { debtor = 'NULL', creditor = 'NULL', amount = 'NULL' } = payment ?? {}
    return this.#run(`INSERT INTO ledger VALUES (${author}, ${entry}, ${debtor}, ${creditor}, ${amount})`)
  }

  changeBalance(account: number, amount: number): Promise<void> {
    return this.#run(`UPDATE accounts SET balance = balance + ${amount} WHERE id = ${account}`)
  }

  /** Lists with an even number are JSON, the others are text. */
  async readList(key: number): Promise<readonly number[]> {
    const table = key % 2 === 0 ? 'arrays' : 'texts'
    const [row] = await this.#client.query(`SELECT items FROM ${table} WHERE \`key\` = ${key}`)
    return itemsOf(row?.items)
  }

  appendToList(key: number, value: number): Promise<void> {
    return this.#run(
      key % 2 === 0
        ? `INSERT INTO arrays VALUES (${key}, JSON_ARRAY(${value}))
            ON DUPLICATE KEY UPDATE items = JSON_ARRAY_APPEND(items, '$', ${value})`
        : `INSERT INTO texts VALUES (${key}, '${value}') ON DUPLICATE KEY UPDATE items = CONCAT(items, ' ${value}')`,
    )
  }

  async see(authors: number, lists: number): Promise<SeenState> {
    const [row] = await this.#client.query(snapshot(authors, lists))
    const seen = JSON.parse(row?.authors ?? '[]') as readonly (readonly number[])[]
    const found = Object.entries({ ...parsed(row, 'arrays'), ...parsed(row, 'texts') })
    return {
      isReader: row?.is_reader === '1',
      balance: Number(row?.balance),
      authors: seen.toSorted(([a = 0], [b = 0]) => a - b),
      lists: new Map(found.map(([key, items]) => [Number(key), itemsOf(items)])),
    }
  }

  drop(): void {
    this.#client.drop()
  }
}

export const MYSQL_CHAOS: ChaosDatabase = {
  upArguments: ['--engine', 'mysql', '--memory-mib', '256'],
  // All threads of MySQL are one process.
  omittedEvents: ['slowFirstCheckpoint'],
  schema: (accounts, balance) => [
    `CREATE DATABASE ${SCHEMA}`,
    `USE ${SCHEMA}`,
    'CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)',
    `INSERT INTO accounts VALUES ${Array.from({ length: accounts }, (_, id) => `(${id}, ${balance})`).join(', ')}`,
    'CREATE TABLE authors (author int PRIMARY KEY)',
    'CREATE TABLE ledger (author int, entry int, debtor int, creditor int, amount int, PRIMARY KEY (author, entry))',
    // One statement, so that an author exists together with its first entry.
    'CREATE TRIGGER known AFTER INSERT ON ledger FOR EACH ROW INSERT IGNORE INTO authors VALUES (NEW.author)',
    'CREATE TABLE arrays (`key` int PRIMARY KEY, items json NOT NULL)',
    'CREATE TABLE texts (`key` int PRIMARY KEY, items text NOT NULL)',
  ],

  async connect({ password, ...login }) {
    const client = await MysqlClient.connect({ ...login, user: MASTER, password })
    await client.query(`USE ${SCHEMA}`)
    await client.query(`SET innodb_lock_wait_timeout = ${LOCK_SECONDS_MAX}`)
    return new ChaosMysqlClient(client)
  },
  isRefusal: (error) => error instanceof MysqlError && !UNKNOWN_OUTCOMES.includes(error.number),
  isReadOnly: (error) => error instanceof MysqlError && error.number === READ_ONLY,

  asAdministrator: (home, instance, use) =>
    onServer(
      home,
      async (query) => {
        const [found] = await query(`SHOW DATABASES LIKE '${SCHEMA}'`)
        if (found !== undefined) await query(`USE ${SCHEMA}`)
        return use(query)
      },
      instance,
    ),
  isReader: '@@GLOBAL.super_read_only = 1',
  listTables: ['arrays', 'texts'],
  itemsOf,
  checkTables: async (query, home) => [...(await checkTables(query)), ...(await checkNewestPages(home))],
}
