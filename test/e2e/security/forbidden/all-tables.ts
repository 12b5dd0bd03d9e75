/** Tries every table of this folder on a new cluster. */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { EngineKind, EngineVersion } from '../../../../src/engine/interface/engine.ts'
import { installProblem } from '../../../support/engines/install-problem.ts'
import { MysqlClient } from '../../../support/engines/mysql-client.ts'
import { engineHome } from '../../../support/engines/postgres-instance.ts'
import type { RegionHome } from '../../../support/region/region-home.ts'
import { foreignUser } from '../../../support/security/foreign-user.ts'
import type { Action, MasterUser, Rows, Target } from './action.ts'
import { IAM_USER } from './iam-user.ts'
import { LOCAL_ACCOUNT } from './local-account.ts'
import { MYSQL_MASTER } from './mysql-master.ts'
import { POSTGRES_MASTER } from './postgres-master.ts'

export const PATIENCE_MS = 120_000
export const UP_ARGUMENTS = ['--no-demo', '--memory-mib', '256', '--copies', '1']

export async function startRegion(home: RegionHome): Promise<void> {
  // The mode of a home that the region creates; that of a temporary folder would keep other accounts out by itself.
  chmodSync(home.root, 0o755)
  mkdirSync(join(home.root, 'exports'))
  symlinkSync(home.root, join(home.root, 'exports', 'link'))
  await home.succeeds('up', '--detach', ...UP_ARGUMENTS, '--export-folder', join(home.root, 'exports'))
}

interface Session {
  query(statement: string): Promise<Rows>
  end(): unknown
}

async function postgresSession({ home, cluster }: Target): Promise<Session> {
  const client = await home.connect(cluster)
  // A text with several statements has a list of results.
  return { query: async (text) => [await client.query(text)].flat().at(-1)?.rows ?? [], end: () => client.end() }
}

async function mysqlSession({ home, cluster }: Target): Promise<Session> {
  const { clusters, endpoints } = await home.status()
  const endpoint = endpoints.find((each) => each.cluster === cluster && each.type === 'writer')
  assert(endpoint?.address)
  const client = await MysqlClient.connect({
    ...{ host: endpoint.address, port: endpoint.port, serverName: endpoint.dnsName },
    user: clusters.find(({ name }) => name === cluster)?.master ?? '',
    password: await home.passwordOf(cluster),
    ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'),
    ...{ connectMsMax: PATIENCE_MS, answerMsMax: PATIENCE_MS },
  })
  return { query: (text) => client.query(text), end: () => client.drop() }
}

const MASTER_USERS = new Map([
  ['postgres', { actions: POSTGRES_MASTER, connect: postgresSession }],
  ['mysql', { actions: MYSQL_MASTER, connect: mysqlSession }],
])

function masterUserOf(target: Target, connect: (target: Target) => Promise<Session>): MasterUser {
  const run = async (...statements: readonly string[]): Promise<Rows> => {
    if (statements.length === 0) return []
    const session = await connect(target)
    try {
      let rows: Rows = []
      for (const statement of statements) rows = await session.query(statement)
      return rows
    } finally {
      await session.end()
    }
  }
  return { ...target, run }
}

async function tryAll<Actor>(t: TestContext, who: string, actor: Actor, actions: readonly Action<Actor>[]) {
  for (const { name, check } of actions) await t.test(`${who} cannot ${name}`, () => check(actor))
}

/** @returns why this machine cannot run the version; undefined once it is installed */
async function install(engine: EngineKind, version: string): Promise<string | undefined> {
  try {
    await engine.programs.install(engineHome, version)
    return undefined
  } catch (error) {
    return installProblem(error)
  }
}

export async function tryAllTables(t: TestContext, home: RegionHome, engine: EngineKind, version: EngineVersion) {
  const problem = await install(engine, version.name)
  if (problem !== undefined) return t.skip(problem)
  const cluster = `${engine.shortName}-${version.name.replace(/\W|_/g, '-')}`
  await home.succeeds('cluster', 'create', cluster, '--engine', engine.shortName, '--engine-version', version.name)
  t.after(() => home.succeeds('cluster', 'delete', cluster))
  const target = { home, cluster, version }

  const uid = foreignUser()
  if (uid === undefined) await t.test('another local account', { skip: 'we are not root' })
  else await tryAll(t, 'another local account', { ...target, uid }, LOCAL_ACCOUNT)
  await tryAll(t, 'an IAM user', target, IAM_USER)
  const master = MASTER_USERS.get(engine.shortName)
  assert(master !== undefined, `${engine.shortName} has no table`)
  await tryAll(t, 'the master user', masterUserOf(target, master.connect), master.actions)
}
