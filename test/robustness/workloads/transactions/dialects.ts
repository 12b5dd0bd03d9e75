/** The sessions, SQL and errors in which the engines differ. */
import { join } from 'node:path'
import pg from 'pg'
import { MysqlError } from '../../../../src/engine/mysql/wire/messages.ts'
import type { InstanceStatus } from '../../../../src/region/status/region-status.ts'
import { checkRelations } from '../../../support/engines/database-checks.ts'
import { checkNewestPages, checkTables } from '../../../support/engines/mysql-checks.ts'
import { MysqlClient } from '../../../support/engines/mysql-client.ts'
import { connectAsSuperuser } from '../../../support/engines/postgres-instance.ts'
import { clientConfig, type EndpointLogin } from '../../../support/load/endpoint-client.ts'
import { onServer } from '../../../support/load/mysql-load.ts'
import type { RegionHome } from '../../../support/region/region-home.ts'
import { pgSession, type Session, sessionOf } from '../../ledger.ts'

export interface Dialect {
  connect(login: EndpointLogin): Promise<Session>
  /** The statements that complete the schema. An author must exist together with its first entry. */
  readonly schema: readonly string[]
  addEntry(author: number, row: string): string
  readonly beginSerializable: readonly string[]
  append(list: number, value: number): { readonly arrays: string; readonly texts: string }
  /** An expression that is 1 on a reader. */
  readonly isReader: string
  /** Returns an aggregate of these columns, as the JSON text of an array of rows. */
  asJson(columns: string): string
  /** Whether a statement has certainly failed. After any other error, the server may have run it, or may still do so. */
  isRefusal(error: unknown): boolean
  /** Checks all tables and indexes. @returns the problems */
  checkTables(home: RegionHome, writer: InstanceStatus): Promise<readonly string[]>
}

const postgres: Dialect = {
  async connect(login) {
    const client = new pg.Client(clientConfig(login)).on('error', () => {})
    await client.connect()
    return pgSession(client)
  },
  schema: ['CREATE TABLE chaos.arrays (id int PRIMARY KEY, items int[] NOT NULL)'],
  addEntry: (author, row) => `WITH known AS (INSERT INTO chaos.authors VALUES (${author}) ON CONFLICT DO NOTHING)
    INSERT INTO chaos.ledger VALUES (${author}, ${row})`,
  beginSerializable: ['BEGIN ISOLATION LEVEL SERIALIZABLE'],
  append: (list, value) => ({
    arrays: `VALUES (${list}, '{${value}}') ON CONFLICT (id) DO UPDATE SET items = arrays.items || ${value}`,
    texts: `VALUES (${list}, '${value}') ON CONFLICT (id) DO UPDATE SET items = texts.items || ' ${value}'`,
  }),
  isReader: 'pg_is_in_recovery()::int',
  asJson: (columns) => `json_agg(json_build_array(${columns}))::text`,
  isRefusal: (error) =>
    error instanceof pg.DatabaseError && error.severity === 'ERROR' && !/^(XX|58)/.test(`${error.code}`),
  async checkTables(home, { name, port }) {
    const client = await connectAsSuperuser(join(home.root, 'instances', name, 'run'), port)
    return (await checkRelations(client).finally(() => client.end())).problems
  },
}

/** The errors of our protocol code, a shutdown, a commit, an interruption, the binary log, and of an offline or unavailable server. */
const UNKNOWN_OUTCOMES = [0, 1053, 1180, 1317, 1598, 3032, 3168]

const mysql: Dialect = {
  async connect(login) {
    const client = await MysqlClient.connect({ ...login, user: 'admin' })
    // A client that has gone keeps its locks while its last statement waits for one.
    await client.query('SET innodb_lock_wait_timeout = 5')
    return sessionOf(client.query.bind(client), () => client.drop())
  },
  schema: [
    'CREATE TABLE chaos.arrays (id int PRIMARY KEY, items json NOT NULL)',
    'CREATE TRIGGER chaos.known AFTER INSERT ON chaos.ledger FOR EACH ROW INSERT IGNORE INTO authors VALUES (NEW.author)',
  ],
  addEntry: (author, row) => `INSERT INTO chaos.ledger VALUES (${author}, ${row})`,
  beginSerializable: ['SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', 'BEGIN'],
  append: (list, value) => ({
    arrays: `VALUES (${list}, '[${value}]') ON DUPLICATE KEY UPDATE items = JSON_ARRAY_APPEND(items, '$', ${value})`,
    texts: `VALUES (${list}, '${value}') ON DUPLICATE KEY UPDATE items = CONCAT(items, ' ${value}')`,
  }),
  isReader: '@@GLOBAL.super_read_only',
  asJson: (columns) => `JSON_ARRAYAGG(JSON_ARRAY(${columns}))`,
  isRefusal: (error) => error instanceof MysqlError && !UNKNOWN_OUTCOMES.includes(error.number),
  checkTables: async (home, { name }) => [
    ...(await onServer(home, checkTables, name)),
    ...(await checkNewestPages(home)),
  ],
}

export const DIALECTS = { postgres, mysql }

/** Reads a list from an array, or from the text of one. */
export const itemsOf = (items: unknown): number[] => (`${items ?? ''}`.match(/\d+/g) ?? []).map(Number)
