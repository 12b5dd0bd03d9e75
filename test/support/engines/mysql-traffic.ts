/** Sessions of real MySQL drivers, which run through the proxy and are recorded for the tests of the codec. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { engineNamed } from '../../../src/engine/engines.ts'
import type { MysqlInstance } from './mysql-instance.ts'
import { engineHome } from './postgres-instance.ts'

export const TRAFFIC_PARAMETERS = { require_secure_transport: '0', local_infile: '1' }
const USER = { name: 'driver', password: 'secret-of-driver' }

export const TRAFFIC_SETUP = `CREATE DATABASE traffic; CREATE TABLE traffic.files (line varbinary(40));
  CREATE TABLE traffic.t (id int PRIMARY KEY, name varchar(9)); INSERT INTO traffic.t VALUES (1, 'a'), (2, NULL), (3, '');
  CREATE USER driver IDENTIFIED BY '${USER.password}'; CREATE USER bare; GRANT ALL ON traffic.* TO driver, bare;
  GRANT REPLICATION SLAVE ON *.* TO driver;
  DELIMITER //
  CREATE PROCEDURE traffic.two(OUT n int) BEGIN
    DECLARE c CURSOR FOR SELECT id FROM traffic.t; OPEN c; SELECT 1; FETCH c INTO n; SELECT id FROM traffic.t; CLOSE c;
  END//`

export interface Target {
  readonly mysql: MysqlInstance
  readonly host: string
  readonly port: number
  readonly hasTls: boolean
}

/** The second row fails, after the first was sent. */
const FAILING_ROWS = 'SELECT id, (SELECT 1 FROM traffic.t b WHERE b.id <= a.id) FROM traffic.t a ORDER BY id'
const PACKET_BYTES = 0xff_ff_ff

async function mysql2({ host, port, hasTls, mysql }: Target, password = USER.password) {
  const { createConnection } = await import('mysql2/promise')
  const tls = hasTls ? { ssl: { ca: mysql.authority } } : { allowPublicKeyRetrieval: true }
  return createConnection({
    host,
    port,
    user: USER.name,
    password,
    database: 'traffic',
    multipleStatements: true,
    ...tls,
  })
}

const client = ({ mysql, host, port, hasTls }: Target, statements: string, ...options: string[]): Promise<string> => {
  const security = hasTls ? [] : ['--ssl-mode=DISABLED', '--get-server-public-key']
  return mysql.run(statements, USER, [`--host=${host}`, `--port=${port}`, ...security, ...options])
}

async function tool({ host, port, hasTls }: Target, name: string, ...options: string[]): Promise<string> {
  const { client, versions } = engineNamed('mysql')
  const [program = name, ...first] = (await client.findInstalled(engineHome, versions.select().name, name)) ?? []
  const login = [`--host=${host}`, `--port=${port}`, `--user=${USER.name}`, '--get-server-public-key']
  const args = [...first, ...login, `--ssl-mode=${hasTls ? 'REQUIRED' : 'DISABLED'}`, ...options]
  return (await promisify(execFile)(program, args, { env: { ...process.env, MYSQL_PWD: USER.password } })).stdout
}

/** Sessions that check their results. */
export const DRIVER_SESSIONS: Readonly<Record<string, (target: Target) => Promise<void>>> = {
  async 'mysql2: results, errors and prepared statements'(target) {
    const session = await mysql2(target)
    const rows = async (sql: string): Promise<unknown> => (await session.query({ sql, rowsAsArray: true }))[0]
    await session.query('BEGIN')
    assert.deepEqual(await rows('SELECT name FROM t ORDER BY id'), [['a'], [null], ['']])
    await session.query('COMMIT')
    assert.deepEqual(await rows('SELECT 1; SELECT 2 FROM t WHERE 0; SELECT 3'), [[[1]], [], [[3]]])
    assert.equal(((await rows('CALL two(@n)')) as unknown[]).length, 3)
    await assert.rejects(rows(FAILING_ROWS), { errno: 1242 })
    await assert.rejects(rows('SELECT 1; SELECT missing'), { errno: 1054 })
    await assert.rejects(session.execute('SELECT missing'), { errno: 1054 })
    assert.deepEqual((await session.execute('SELECT name FROM t WHERE id = ?', [1]))[0], [{ name: 'a' }])
    await session.execute('DO 1')
    session.unprepare('DO 1')
    await session.ping()
    await session.changeUser({ user: 'bare', password: '' })
    assert.deepEqual(await rows('SELECT CURRENT_USER()'), [['bare@%']])
    await session.end()
  },

  async 'mysql2: a refused login'(target) {
    await assert.rejects(mysql2(target, 'wrong'), { errno: 1045 })
  },

  async 'mysql2: a local file whose packets look like commands'(target) {
    const session = await mysql2(target)
    const line = Buffer.from('\x03SHOW VOLUME STATUS\n')
    await session.query('DELETE FROM files')
    const infileStreamFactory = () => Readable.from(Array(600).fill(line))
    await session.query({ sql: "LOAD DATA LOCAL INFILE 'lines' INTO TABLE files", infileStreamFactory })
    const [rows] = await session.query('SELECT line, count(*) AS n FROM files GROUP BY line')
    assert.deepEqual(rows, [{ line: line.subarray(0, -1), n: 600 }])
    await session.end()
  },

  async 'mysql2: packets of 16 MiB'(target) {
    const session = await mysql2(target)
    // An empty packet follows a payload of exactly the largest size. A longer value begins like an EOF.
    for (const bytes of [PACKET_BYTES - 4, PACKET_BYTES + 9]) {
      const [rows] = await session.query({ sql: `SELECT REPEAT('x', ${bytes})`, rowsAsArray: true })
      assert.ok((rows as string[][])[0]?.[0] === 'x'.repeat(bytes))
    }
    const [rows] = await session.query(`SELECT LENGTH('${'y'.repeat(PACKET_BYTES)}') AS n`)
    assert.deepEqual(rows, [{ n: PACKET_BYTES }])
    await session.end()
  },

  async 'mysql: attributes, a local file and errors'(target) {
    const file = join(target.mysql.logs, 'lines.txt')
    await writeFile(file, 'a\nb\n')
    const statements = `USE traffic;\nBEGIN;\nDELETE FROM files;\nLOAD DATA LOCAL INFILE '${file}' INTO TABLE files;
      SELECT line FROM files;\nCOMMIT;\nquery_attributes trace 7\nSELECT 'traced';\nCALL two(@n)`
    assert.equal(await client(target, statements, '--local-infile'), 'a\nb\ntraced\n1\n1\n2\n3')
  },

  async 'mysql: an error inside a result'(target) {
    await assert.rejects(client(target, FAILING_ROWS), /1242/)
  },

  async 'mysqldump: a table'(target) {
    const dump = await tool(target, 'mysqldump', '--no-tablespaces', '--set-gtid-purged=OFF', 'traffic', 't')
    assert.match(dump, /VALUES \(1,'a'\),\(2,NULL\),\(3,''\)/)
  },

  async 'mysqlbinlog: the binary log'(target) {
    const file = await target.mysql.asAdministrator(async (query) => {
      await query('FLUSH BINARY LOGS')
      await query("ALTER TABLE traffic.t COMMENT 'logged'")
      return (await query('SHOW BINARY LOG STATUS'))[0]?.File
    })
    assert.match(await tool(target, 'mysqlbinlog', '--read-from-remote-server', `${file}`), /COMMENT 'logged'/)
  },
}

const withHeader = (sequence: number, payload: string): Buffer =>
  Buffer.from([payload.length, payload.length >> 8, 0, sequence, ...Buffer.from(payload, 'latin1')])

const statement = (command: string, id: number, rest = ''): string =>
  `${command}${String.fromCharCode(id)}\0\0\0${rest}`
const execute = (id: number, isCursor: boolean, rest = ''): string =>
  statement('\x17', id, `${isCursor ? '\x01' : '\0'}\x01\0\0\0${rest}`)
const fetchTwo = (id: number): string => statement('\x1c', id, '\x02\0\0\0')

/** Commands that the drivers at hand do not send. */
const COMMANDS = [
  ['\x02traffic', '\x16SELECT id FROM t', execute(1, true), fetchTwo(1), fetchTwo(1), fetchTwo(1)],
  // Without a cursor this time, MySQL 9.7 would send a result without an end.
  [statement('\x1a', 1), execute(1, true), statement('\x19', 1), execute(1, false)],
  ['\x16SELECT ?', statement('\x18', 2, '\0\0long'), execute(2, false, '\0\x01\xfe\0')],
  ['\x16CALL two(?)', execute(3, true, '\x01\x01\x06\0'), '\x16DO 1', execute(4, true)],
  // Too short, empty and unknown commands; COM_FIELD_LIST, COM_SET_OPTION and COM_PING.
  ['\x19\x01', '\x18\x01', '\x17', '', '\x63', '\x04t\0', '\x1b\0\0', '\x0e'],
  [`\x03${FAILING_ROWS}`, '\x03SET resultset_metadata = NONE', '\x03SELECT id FROM t', '\x16SELECT ?', '\x16DO ?'],
  [execute(5, false, '\x01\x01\x06\0'), '\x1f', '\x03SELECT 1', '\x01'],
].flat()

/** PROTOCOL_41, TRANSACTIONS, SECURE_CONNECTION, MULTI_RESULTS, PS_MULTI_RESULTS, PLUGIN_AUTH */
const BASIC = 0x200 | 0x2000 | 0x8000 | 0x2_0000 | 0x4_0000 | 0x8_0000
const [DEPRECATE_EOF, OPTIONAL_METADATA] = [1 << 24, 1 << 25]

export const PIPELINE_CAPABILITIES: Readonly<Record<string, number>> = {
  'pipeline with EOF': BASIC,
  'pipeline without EOF': BASIC | DEPRECATE_EOF,
  'pipeline with EOF and optional metadata': BASIC | OPTIONAL_METADATA,
  'pipeline with optional metadata': BASIC | DEPRECATE_EOF | OPTIONAL_METADATA,
}

/** Sends all commands at once, with cursors among them. @returns the server's responses */
export async function sendPipeline(
  { host, port }: Pick<Target, 'host' | 'port'>,
  capabilities: number,
): Promise<Buffer> {
  const socket = connect(port, host)
  await once(socket, 'data')
  const head = Buffer.alloc(32)
  head.writeUInt32LE(capabilities)
  head[8] = 45
  socket.write(withHeader(1, `${head.toString('latin1')}bare\0\0caching_sha2_password\0`))
  const [login] = (await once(socket, 'data')) as [Buffer]
  if (login[4] === 0xff) return login
  socket.write(Buffer.concat(COMMANDS.map((command) => withHeader(0, command))))
  return buffer(socket)
}
