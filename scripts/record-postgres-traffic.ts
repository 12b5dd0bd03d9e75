/**
 * Records the traffic between real drivers and PostgreSQL, which `src/engine/postgres/wire/exchange.test.ts` replays. It needs
 * `psql` and `pgbench` on the PATH: `node scripts/pinned.mjs scripts/record-postgres-traffic.ts`.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { PlainPostgres } from '../test/support/engines/plain-postgres.ts'
import { type Chunk, saveRecordings } from '../test/support/engines/postgres-traffic.ts'

const LOGIN = { host: '127.0.0.1', user: 'app', password: 'recorded', database: 'postgres' }
/** Far above the size of a socket's chunks. */
const LARGE_BYTES = 3 * 2 ** 20

type Driver = (port: number) => Promise<unknown>

const withPg =
  (body: (client: pg.Client) => Promise<unknown>): Driver =>
  async (port) => {
    const client = new pg.Client({ ...LOGIN, port })
    try {
      await client.connect()
      await body(client)
    } finally {
      await client.end()
    }
  }

/** Runs a program of libpq with a script as its input. */
const withProgram =
  (program: string, args: readonly string[], script: string, password = LOGIN.password): Driver =>
  (port) => {
    const login = `host=${LOGIN.host} port=${port} user=${LOGIN.user} password=${password} dbname=${LOGIN.database}`
    const child = spawn(program, [...args, `${login} sslmode=disable gssencmode=disable`], {
      stdio: ['pipe', 'ignore', 'inherit'],
    })
    child.stdin.on('error', () => {}).end(script)
    return once(child, 'close')
  }

const psql = (script: string, password?: string): Driver => withProgram('psql', ['-X'], script, password)
const pipeline = (statements: string): Driver =>
  withProgram('pgbench', ['-n', '-t1', '-Mextended', '-f-'], `\\startpipeline\n${statements}\n\\endpipeline\n`)
const ignore = (): void => {}

const DRIVERS: Readonly<Record<string, Driver>> = {
  'psql: wrong password': psql('', 'wrong'),
  'psql: several results': psql(String.raw`SELECT 1 \; SELECT 2 WHERE false \; SET application_name = 'recorded';`),
  'psql: failed transaction': psql('BEGIN; SELECT 1 / (2 - n) FROM generate_series(1, 3) n; ROLLBACK;'),
  'psql: COPY': psql('COPY t FROM STDIN;\n1\n2\n\\.\nCOPY t TO STDOUT;\nCOPY t FROM STDIN;\nx\n\\.\n'),
  'psql: notice and notification': psql("LISTEN c; DO 'BEGIN RAISE NOTICE ''n''; NOTIFY c; END';"),
  'psql: terminated': psql('SELECT pg_terminate_backend(pg_backend_pid());'),
  'pg: prepared statement': withPg(async (client) => {
    for (const value of [1, 0])
      await client.query({ name: 's', text: 'SELECT 1 / $1::int', values: [value] }).catch(ignore)
  }),
  'pg: cursor': withPg((client) => client.query({ text: 'SELECT generate_series(1, 3)', rows: 2 } as pg.QueryConfig)),
  'pg: large messages': withPg((client) => client.query('SELECT $1::text', ['x'.repeat(LARGE_BYTES)])),
  'pgbench: pipeline': pipeline('SELECT 1;\nINSERT INTO t VALUES (3);'),
  'pgbench: error in a pipeline': pipeline('SELECT 1 / (2 - n) FROM generate_series(1, 3) n;\nSELECT 1;'),
}

/** @returns the traffic of the driver's last connection */
async function record(socketPath: string, drive: Driver): Promise<readonly Chunk[]> {
  let latest: Chunk[] = []
  const proxy = createServer((client) => {
    const chunks: Chunk[] = []
    latest = chunks
    const server = connect(socketPath)
    client.on('error', ignore).on('data', (bytes: Buffer) => chunks.push({ from: 'client', bytes }))
    server.on('error', ignore).on('data', (bytes: Buffer) => chunks.push({ from: 'server', bytes }))
    client.pipe(server).pipe(client)
  })
  await once(proxy.listen(0, LOGIN.host), 'listening')
  await drive((proxy.address() as AddressInfo).port)
  await once(proxy.close(), 'close')
  return latest
}

const postgres = await PlainPostgres.create({})
try {
  const rules = `local all ${LOGIN.user} scram-sha-256\nlocal all all trust\n`
  writeFileSync(join(postgres.folder, 'data', 'pg_hba.conf'), rules)
  await postgres.start()
  const admin = await postgres.connect()
  await admin.query(`CREATE ROLE ${LOGIN.user} LOGIN PASSWORD '${LOGIN.password}';
    CREATE TABLE t (n int); GRANT ALL ON t TO ${LOGIN.user}`)
  admin.close()
  const recordings: Record<string, readonly Chunk[]> = {}
  for (const [name, drive] of Object.entries(DRIVERS))
    recordings[name] = await record(postgres.address.socketPath, drive)
  saveRecordings(recordings)
} finally {
  await postgres.remove()
}
