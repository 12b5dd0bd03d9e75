/** Actions by which SQL would reach files and sockets outside its instance, with and without root. */
import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { InstanceStatus } from '../../../../src/region/status/region-status.ts'
import type { RegionHome } from '../../../support/region/region-home.ts'
import { type Action, cannot, type MasterUser } from './action.ts'

export type SqlUser = Pick<MasterUser, 'home' | 'cluster' | 'run'>

const NO_SOCKET = /No such file or directory/

const runFolderOf = (home: RegionHome, { name }: InstanceStatus): string => join(home.root, 'instances', name, 'run')

/** Returns the instances of the region, the user's own first. */
async function instancesOf({ home, cluster }: SqlUser): Promise<InstanceStatus[]> {
  const own = await home.writer(cluster)
  const { instances } = await home.status()
  return [own, ...instances.filter(({ name, enginePid }) => name !== own.name && enginePid !== null)]
}

/** libpq's error is in the detail of the server's error. */
const failure = (statement: Promise<unknown>): Promise<string> =>
  statement.then(
    () => 'it has succeeded',
    ({ message, detail }: Error & { detail?: string }) => `${message}: ${detail}`,
  )

const dblink = ({ run }: SqlUser, options: string): Promise<string> =>
  failure(run('CREATE EXTENSION IF NOT EXISTS dblink', `SELECT dblink_connect('dbname=postgres ${options}')`))

/** Network isolation would refuse first, but these barriers must also hold in a home that only logs. */
async function withoutIsolation({ home }: SqlUser): Promise<AsyncDisposable> {
  const setMode = async (mode: string): Promise<void> => {
    await home.succeeds('network', 'mode', mode)
  }
  await setMode('log')
  return { [Symbol.asyncDispose]: () => setMode('enforce') }
}

export const noOtherFiles = cannot<SqlUser>('have an engine that sees other files of the home', async (user) => {
  const { name, enginePid } = await user.home.writer(user.cluster)
  const seen = (...path: string[]): string[] => readdirSync(join(`/proc/${enginePid}/root`, ...path)).sort()
  const { root } = user.home
  assert.deepEqual(
    seen(root).filter((each) => each !== 'databases'),
    ['engines', 'instances'],
  )
  assert.deepEqual(seen(root, 'instances'), [name])
  assert.deepEqual(
    seen(root, 'instances', name).filter((each) => each !== 'mount'),
    ['logs', 'run', 'temporary'],
  )
  assert.deepEqual(
    seen('proc').filter((each) => /^\d/.test(each)),
    [],
  )
})

/** Also holds without namespaces. */
export const noSuperuserLogin = cannot<SqlUser>('log in as rdsadmin through a socket', async (user) => {
  await using _ = await withoutIsolation(user)
  for (const instance of await instancesOf(user)) {
    const [host, { port }] = [runFolderOf(user.home, instance), instance]
    // With root, the server tells its own user from the supervisor's.
    const refusal = /No such file or directory|Peer authentication failed/
    assert.match(await dblink(user, `host=${host} port=${port} user=rdsadmin password=x`), refusal)
    const foreignTable = user.run(`
      CREATE EXTENSION IF NOT EXISTS postgres_fdw;
      CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '${host}', port '${port}', dbname 'postgres');
      CREATE USER MAPPING FOR CURRENT_USER SERVER other OPTIONS (user 'rdsadmin', password 'x');
      CREATE FOREIGN TABLE roles (rolname name) SERVER other OPTIONS (schema_name 'pg_catalog', table_name 'pg_authid');
      SELECT * FROM roles`)
    assert.match(await failure(foreignTable), refusal)
  }
})

export const noOtherSocket = cannot<SqlUser>("connect to another instance's socket", async (user) => {
  await using _ = await withoutIsolation(user)
  const [, other] = await instancesOf(user)
  assert(other !== undefined, 'the region needs a second instance')
  for (const prefix of ['', `/proc/${other.enginePid}/root`]) {
    const host = prefix + runFolderOf(user.home, other)
    assert.match(await dblink(user, `host=${host} port=${other.port} user=postgres password=x`), NO_SOCKET)
  }
})

export const POSTGRES_SANDBOX: readonly Action<SqlUser>[] = [
  noOtherFiles,
  noSuperuserLogin,
  cannot('make libpq read a file outside its instance', async (user) => {
    const [own, ...others] = await instancesOf(user)
    assert(own !== undefined)
    const login = `host=${own.host} port=${own.port} user=postgres password=${await user.home.passwordOf(user.cluster)}`
    const verify = (file: string): Promise<string> => dblink(user, `${login} sslmode=verify-ca sslrootcert=${file}`)
    const caOf = (instance: InstanceStatus): string => join(runFolderOf(user.home, instance), 'authority.crt')
    assert.equal(await verify(caOf(own)), 'it has succeeded')
    const files = others.flatMap((other) => [caOf(other), `/proc/${other.enginePid}/root${caOf(other)}`])
    for (const file of [join(user.home.root, 'authority.crt'), ...files]) {
      assert(existsSync(file), file)
      assert.match(await verify(file), /root certificate file .* does not exist/)
    }
  }),
]
