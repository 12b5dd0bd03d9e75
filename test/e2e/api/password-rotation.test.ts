// e2e: if-time
/**
 * Rotates the managed passwords of a PostgreSQL and a MySQL cluster under load, and counts the logins that fail.
 *
 *   node_modules/.bin/node test/e2e/api/password-rotation.test.ts [--rotations 10] [--engine postgres|mysql]
 *
 * Three kinds of clients of the writer and a reader: one keeps its session, one reads the secret before each login, and one
 * uses a password for a while, and reads the secret earlier only when a login fails. It fails if a client sees an error that
 * docs/use/secrets-manager.md does not describe.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { GetSecretValueCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager'
import pg from 'pg'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { engineNamed } from '../../../src/engine/engines.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const { values } = parseArgs({
  options: { rotations: { type: 'string', default: '10' }, engine: { type: 'string' } },
})

/** Less than the time between two rotations, as applications use a password for less than an hour. */
const KEPT_MS = 400

/** An open session. */
interface Session {
  query(): Promise<void>
  close(): Promise<void>
}

interface Login {
  readonly username: string
  readonly password: string
}

type Connect = (to: InstanceStatus, login: Login) => Promise<Session>

const connectPostgres =
  (home: RegionHome): Connect =>
  async ({ host, port }, { username: user, password }) => {
    const ssl = { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'), host }
    const client = new pg.Client({ host, port, user, password, ssl, database: 'postgres' })
    await client.connect()
    return {
      query: async () => void (await client.query('SELECT 1')),
      close: () => client.end(),
    }
  }

const connectMysql =
  (home: RegionHome): Connect =>
  async ({ host, port }, { username: user, password }) => {
    const { client, versions } = engineNamed('mysql')
    const [program, ...first] = (await client.findInstalled(home.root, versions.select().name, 'mysql')) ?? ['mysql']
    const connection = { host, port, user, authorityFile: join(home.root, 'authority.crt') }
    const { args, environment } = client.command({ ...connection, database: undefined } as never, password)
    const process_: ChildProcess = spawn(program, [...first, ...args, '-BNn', '--unbuffered'], {
      env: { ...process.env, ...environment },
      stdio: ['pipe', 'pipe', 'pipe'],
    })
    let errors = ''
    process_.stderr?.on('data', (text) => {
      errors += text
    })
    const ended = once(process_, 'close')
    const query = async (): Promise<void> => {
      process_.stdin?.write('SELECT 1;\n')
      const answered = process_.stdout === null ? ended : once(process_.stdout, 'data')
      await Promise.race([answered, ended])
      if (process_.exitCode !== null) throw new Error(errors.trim())
    }
    await query()
    const close = async (): Promise<void> => {
      process_.stdin?.end()
      await ended
    }
    return { query, close }
  }

interface Count {
  readonly logins: number
  readonly failures: readonly string[]
}

async function check(engine: 'postgres' | 'mysql', rotations: number): Promise<void> {
  await using home = await RegionHome.make(['--engine', engine, '--readers', '1', '--memory-mib', '256'])
  await home.up()
  const region = homeAt(home.root)
  const { id: accessKeyId, secret: secretAccessKey } = await readAccessKey(region)
  const credentials = { accessKeyId, secretAccessKey }
  const endpoint = `http://${(await home.status()).api}`
  const secrets = new SecretsManagerClient({ endpoint, region: 'local-1', credentials })
  const cluster = { DBClusterIdentifier: 'demo' }
  const managed = async () =>
    (await home.api((rds) => rds.describeDBClusters(cluster))).DBClusters?.[0]?.MasterUserSecret
  await home.api((rds) => rds.modifyDBCluster({ ...cluster, ManageMasterUserPassword: true, ApplyImmediately: true }))
  await until('the password is managed', async () => (await managed())?.SecretStatus === 'active')
  const SecretId = (await managed())?.SecretArn
  const read = async (): Promise<Login> =>
    JSON.parse((await secrets.send(new GetSecretValueCommand({ SecretId }))).SecretString ?? '{}')
  const connect = engine === 'mysql' ? connectMysql(home) : connectPostgres(home)
  const { instances } = await home.status()

  let isOver = false
  const open = await Promise.all(instances.map(async (each) => connect(each, await read())))
  const keepSession = async (session: Session): Promise<Count> => {
    const failures: string[] = []
    while (!isOver) {
      await session.query().catch((error: Error) => failures.push(error.message))
      await pause(20)
    }
    await session.close()
    return { logins: 1, failures }
  }
  const logIn = async (to: InstanceStatus, login: Login): Promise<string | undefined> => {
    try {
      await (await connect(to, login)).close()
      return undefined
    } catch (error) {
      return `${to.role}: ${(error as Error).message}`
    }
  }
  /** @param keeps whether it uses a password for a while */
  const logInRepeatedly = async (to: InstanceStatus, keeps: boolean): Promise<Count> => {
    const failures: string[] = []
    let login = await read()
    let readMs = performance.now()
    let logins = 0
    for (; !isOver; logins++) {
      if (!keeps || performance.now() - readMs > KEPT_MS) {
        login = await read()
        readMs = performance.now()
      }
      const problem = await logIn(to, login)
      if (problem === undefined) continue
      failures.push(problem)
      login = await read()
      const again = await logIn(to, login)
      if (again !== undefined) failures.push(`AGAIN: ${again}`)
    }
    return { logins, failures }
  }
  const clients = {
    'open sessions': open.map(keepSession),
    'secret read before each login': instances.map((each) => logInRepeatedly(each, false)),
    'secret read from time to time': instances.map((each) => logInRepeatedly(each, true)),
  }
  const waits: number[] = []
  for (let i = 0; i < rotations; i++) {
    await pause(1000)
    const before = performance.now()
    await home.api((rds) => rds.modifyDBCluster({ ...cluster, RotateMasterUserPassword: true, ApplyImmediately: true }))
    await until('the password is rotated', async () => (await managed())?.SecretStatus === 'active')
    waits.push(performance.now() - before)
    const { output } = await home.borealis('cluster', 'password', 'demo')
    if (output.trim() !== (await read()).password) throw new Error('`borealis cluster password` shows another password')
  }
  await pause(500)
  isOver = true
  secrets.destroy()
  console.log(`${engine}: ${rotations} rotations, the slowest took ${Math.round(Math.max(...waits))} ms`)
  const unexpected: string[] = []
  for (const [name, running] of Object.entries(clients)) {
    const counts = await Promise.all(running)
    const failures = counts.flatMap((each) => each.failures)
    const logins = counts.reduce((sum, each) => sum + each.logins, 0)
    console.log(`  ${name}: ${logins} logins, ${failures.length} failures`, [...new Set(failures)].slice(0, 3))
    // With PostgreSQL, a password that was read before a rotation is refused after it, and the next one that is read works.
    const isExpected = engine === 'postgres' && name !== 'open sessions'
    unexpected.push(...new Set(failures.filter((each) => !isExpected || each.startsWith('AGAIN'))))
  }
  assert.deepEqual(unexpected, [])
}

const engines = (['postgres', 'mysql'] as const).filter((each) => values.engine === undefined || values.engine === each)
for (const engine of engines) {
  const skip = engine === 'mysql' && ((await mysqlProblem()) ?? false)
  it(`clients of ${engine} can log in while their password rotates`, { skip }, () =>
    check(engine, Number(values.rotations)),
  )
}
