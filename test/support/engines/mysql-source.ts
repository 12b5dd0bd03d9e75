/** A MySQL server outside of Borealis, with MySQL's own defaults, as the source of an import. */
import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type Connection, createConnection } from 'mysql2/promise'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { moveIntoPlace, withTemporaryFolder } from '../../../src/engine/installation/installation-folder.ts'
import type { SourceServer } from '../../../src/engine/interface/migration.ts'
import { addedInstallation } from '../../../src/engine/mysql/installation/added-installation.ts'
import { installMysql, type MysqlInstallation } from '../../../src/engine/mysql/installation/installation.ts'
import { optionArguments } from '../../../src/engine/mysql/installation/template.ts'
import { versionOf } from '../../../src/engine/mysql/versions/versions.ts'
import { installFromCondaForge } from '../../../src/engine/packages/conda-forge.ts'
import { whenWeEnd } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import { freePort } from '../storage/process-fleet.ts'
import { engineHome } from './postgres-instance.ts'

const run = promisify(execFile)

const HOST = '127.0.0.1'
const USER = 'migrator'
const PASSWORD = "s0urce'p@ss/word"
const START_MS_MAX = 120_000

/** The privileges of an RDS master user, which lacks SUPER and FILE. */
const PRIVILEGES = `SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, REFERENCES, INDEX, ALTER, SHOW DATABASES,
  CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, REPLICATION SLAVE, REPLICATION CLIENT, CREATE VIEW, SHOW VIEW, CREATE ROUTINE,
  ALTER ROUTINE, CREATE USER, EVENT, TRIGGER`

export interface MysqlSourceOptions {
  /** `5.7`, or a series that clusters can have. */
  readonly series: string
  /** Default: true. */
  readonly hasGtids?: boolean
  /** The time zone of its host. Default: UTC. */
  readonly timeZone?: string
  /** Default: a free one. */
  readonly port?: number
  readonly settings?: Readonly<Record<string, string>>
}

/** Creates a directory among the engines once for all tests. */
async function cached(name: string, create: (path: string) => Promise<unknown>): Promise<string> {
  const folder = join(enginesFolder(engineHome), name)
  if (!existsSync(folder))
    await withTemporaryFolder(folder, async (temporary) => {
      await create(join(temporary, 'new'))
      await moveIntoPlace(join(temporary, 'new'), folder)
    })
  return folder
}

async function install(series: string): Promise<MysqlInstallation> {
  if (series !== '5.7') return installMysql(engineHome, series, undefined)
  const folder = await cached('source-mysql-5.7', (prefix) => installFromCondaForge(['mysql=5.7'], prefix))
  return addedInstallation(folder, { id: series, program: 'bin/mysqld' }, versionOf(series))
}

const serverArguments = ({ server, options, version }: MysqlInstallation, data: string): string[] => [
  ...server.slice(1),
  '--no-defaults',
  ...(process.getuid?.() === 0 ? ['--user=root'] : []),
  ...optionArguments(options),
  `--datadir=${data}`,
  version.series === '5.7' ? '--innodb-log-file-size=16M' : '--innodb-redo-log-capacity=16M',
  '--innodb-buffer-pool-size=32M',
]

export class MysqlSource {
  /** The login of a user like an RDS master user. */
  readonly server: SourceServer
  readonly options: MysqlSourceOptions
  readonly folder: string
  readonly #installation: MysqlInstallation
  #process: ChildProcess | undefined

  private constructor(options: MysqlSourceOptions, installation: MysqlInstallation, folder: string, port: number) {
    this.server = { host: HOST, port, user: USER, password: PASSWORD, database: null, tls: 'prefer' }
    this.options = options
    this.folder = folder
    this.#installation = installation
    whenWeEnd(() => void this.#process?.kill('SIGKILL'))
  }

  static async start(options: MysqlSourceOptions): Promise<MysqlSource> {
    const installation = await install(options.series)
    const template = await cached(`source-mysql-data-${installation.cacheKey}`, async (data) => {
      await run(installation.server[0], [...serverArguments(installation, data), '--initialize-insecure'])
      await rm(join(data, 'auto.cnf'))
    })
    const folder = await mkdtemp(join(tmpdir(), 'borealis-source-'))
    await cp(template, join(folder, 'data'), { recursive: true })
    const source = new MysqlSource(options, installation, folder, options.port ?? (await freePort()))
    await source.restart()
    await source.query(`CREATE USER ${USER} IDENTIFIED BY "${PASSWORD}";
      GRANT ${PRIVILEGES} ON *.* TO ${USER} WITH GRANT OPTION; /*!80000 GRANT XA_RECOVER_ADMIN ON *.* TO ${USER} */`)
    return source
  }

  get url(): string {
    return `mysql://${USER}:${encodeURIComponent(PASSWORD)}@${HOST}:${this.server.port}`
  }

  get #socket(): string {
    return join(this.folder, 'mysql.sock')
  }

  /** Opens a session of `root`, which accepts several statements at once. */
  async connect(): Promise<Connection> {
    const connection = await createConnection({
      socketPath: this.#socket,
      user: 'root',
      charset: 'utf8mb4',
      multipleStatements: true,
      dateStrings: true,
      flags: ['-IGNORE_SPACE'],
    })
    return connection.on('error', () => {})
  }

  /** Runs statements as `root`. @returns the rows of a single query */
  async query(statements: string): Promise<Record<string, unknown>[]> {
    const connection = await this.connect()
    try {
      return (await connection.query(statements))[0] as Record<string, unknown>[]
    } finally {
      connection.destroy()
    }
  }

  /** Runs one of the server's own client programs as `root`. */
  #runClient(name: string, options: readonly string[]) {
    const [program, ...first] = this.#installation.findProgram(name)!
    return run(program, [...first, '--no-defaults', '-uroot', `-S${this.#socket}`, ...options])
  }

  async load(path: string): Promise<void> {
    const script = await readFile(path)
    const running = this.#runClient('mysql', ['--default-character-set=utf8mb4'])
    running.child.stdin?.on('error', () => {}).end(script)
    await running
  }

  /** @returns the path of the dump */
  async dump(...options: readonly string[]): Promise<string> {
    const path = join(this.folder, 'dump.sql')
    await this.#runClient('mysqldump', [`-r${path}`, ...options])
    return path
  }

  async kill(): Promise<void> {
    const child = this.#process
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }

  /** Kills the server if it runs, and starts it on the same port. */
  async restart(): Promise<void> {
    await this.kill()
    const gtids = this.options.hasGtids === false ? 'OFF' : 'ON'
    const log = join(this.folder, 'error.log')
    const settings = optionArguments({
      socket: this.#socket,
      log_error: log,
      bind_address: HOST,
      port: `${this.server.port}`,
      server_id: '1',
      log_bin: 'source-bin',
      gtid_mode: gtids,
      enforce_gtid_consistency: gtids,
      event_scheduler: 'ON',
      performance_schema: 'OFF',
      secure_file_priv: 'NULL',
      'loose-mysqlx': 'OFF',
      ...this.options.settings,
    })
    const args = [...serverArguments(this.#installation, join(this.folder, 'data')), ...settings]
    const child = spawn(this.#installation.server[0], args, {
      stdio: 'ignore',
      env: { TZ: this.options.timeZone ?? 'UTC' },
    })
    this.#process = child
    const hasStartedOrExited = () => this.query('DO 1').catch(() => child.exitCode !== null)
    await until('the source starts', hasStartedOrExited, START_MS_MAX)
    assert.equal(child.exitCode, null, await readFile(log, 'utf8'))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    await rm(this.folder, { recursive: true, force: true })
  }
}
