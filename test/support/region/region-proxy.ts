/** What the proxy of MySQL does in a region: it works at the endpoints as soon as a cluster needs it, and after a failover. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { IAM } from '@aws-sdk/client-iam'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { loginToken } from '../api/login-token.ts'
import { until } from '../harness/waiting.ts'
import { foreignUser } from '../security/foreign-user.ts'
import { socketProblems, unusedSocketRows } from '../security/security-page.ts'
import type { RegionHome } from './region-home.ts'

const trust = (Service: string) => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: { Service }, Action: 'sts:AssumeRole' }],
})
const POLICY = { Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }] }

/** Call this before the region starts. */
export function addBuckets(home: RegionHome): string {
  const folder = join(home.root, 'buckets', 'files')
  mkdirSync(folder, { recursive: true })
  home.environment.BOREALIS_BUCKETS = join(home.root, 'buckets')
  return folder
}

const setIamAuthentication = (home: RegionHome, EnableIAMDatabaseAuthentication: boolean) =>
  home.api((rds) =>
    rds.modifyDBCluster({ DBClusterIdentifier: 'demo', EnableIAMDatabaseAuthentication, ApplyImmediately: true }),
  )

/** Lets the endpoints of the cluster `demo` lead to its proxy. */
export async function useProxy(home: RegionHome): Promise<void> {
  const direct = (await home.writer()).host
  await setIamAuthentication(home, true)
  await until('the endpoints lead to the proxy', async () => (await home.writer()).host !== direct, 60_000)
  // It may have been turned off just before, and start again.
  const answers = async () => (await home.borealis('mysql', 'demo', '-e', 'SELECT 1')).status === 0
  await until('the proxy accepts clients', answers, 60_000)
}

/** @param run runs statements, on the writer by default */
export async function checkTokens(
  home: RegionHome,
  run: (statements: string, instance?: InstanceStatus) => Promise<string>,
): Promise<void> {
  await useProxy(home)
  await run("CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'")
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const { endpoints } = await home.status()
  const host = endpoints.find(({ name, type }) => name === 'demo' && type === 'writer')?.dnsName ?? ''
  const token = await loginToken({ accessKeyId: id, secretAccessKey: secret }, host, 'jane', region)
  const logIn = (password: string) =>
    home.borealis(
      'mysql',
      'demo',
      '--user=jane',
      `--password=${password}`,
      '--enable-cleartext-plugin',
      '-BNe',
      'SELECT 7',
    )
  assert.match((await logIn(token)).output, /^7$/m)
  assert.match((await logIn(token.replace('jane', 'joe'))).output, /Access denied for user 'jane'/)
  assert.deepEqual(await socketProblems(home, foreignUser()), [])
  assert(!(await unusedSocketRows(home)).includes('TCP 127.84.*.*:*'), 'the proxy is found')

  const isReader = (instance: InstanceStatus) => run('SELECT @@innodb_read_only', instance).catch(() => 'none')
  const roles = async () =>
    Promise.all((await home.status()).instances.filter(({ cluster }) => cluster === 'demo').map(isReader))
  // It may still be starting after a failover.
  await until('the reader has a proxy as well', async () => (await roles()).sort().join() === '0,1', 60_000)

  await assert.rejects(run('ALTER SYSTEM CRASH'), /Lost connection|ended|gone away/)
  const isBack = () =>
    run("SELECT count(*) FROM information_schema.replica_host_status WHERE session_id = 'MASTER_SESSION_ID'").then(
      (count) => count === '1',
      () => false,
    )
  await until('the writer runs again', isBack, 120_000)
  await setIamAuthentication(home, false)
}

/** @param run runs statements on the writer */
export async function checkS3(home: RegionHome, run: (statements: string) => Promise<string>): Promise<void> {
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const endpoint = `http://${(await home.status()).api}`
  const iam = new IAM({ endpoint, region, credentials: { accessKeyId: id, secretAccessKey: secret } })
  const RoleName = 's3'
  const { Role } = await iam.createRole({
    RoleName,
    AssumeRolePolicyDocument: JSON.stringify(trust('rds.amazonaws.com')),
  })
  await iam.putRolePolicy({ RoleName, PolicyName: 'all', PolicyDocument: JSON.stringify(POLICY) })
  iam.destroy()
  const association = { DBClusterIdentifier: 'demo', RoleArn: Role?.Arn }
  const direct = (await home.writer()).host
  await home.api((rds) => rds.addRoleToDBCluster(association))
  await until('the endpoints lead to the proxy', async () => (await home.writer()).host !== direct, 60_000)

  const folder = join(home.root, 'buckets', 'files')
  writeFileSync(join(folder, 'in'), '1\n2\n')
  await run(`CREATE DATABASE IF NOT EXISTS shop; CREATE TABLE shop.numbers (id int PRIMARY KEY);
    LOAD DATA FROM S3 's3://files/in' INTO TABLE shop.numbers`)
  const save = "SELECT id FROM shop.numbers ORDER BY id DESC INTO OUTFILE S3 's3://files/out' OVERWRITE ON"
  await run(save)
  assert.equal(readFileSync(join(folder, 'out.part_00000'), 'utf8'), '2\n1\n')

  const before = await home.writer()
  await home.succeeds('failover', 'demo')
  assert.notEqual((await home.writer()).name, before.name)
  await run(`INSERT INTO shop.numbers VALUES (3); ${save}`)
  assert.equal(readFileSync(join(folder, 'out.part_00000'), 'utf8'), '3\n2\n1\n')

  await home.api((rds) => rds.removeRoleFromDBCluster(association))
  const isRefused = () =>
    run(save).then(
      () => false,
      (error: Error) => /error in your SQL syntax/.test(error.message),
    )
  await until('the endpoints lead to the server', isRefused, 60_000)
}
