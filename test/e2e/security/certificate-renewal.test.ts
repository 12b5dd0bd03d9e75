// e2e: if-time
/** The clock of a running region jumps by 800 days, to shortly before the certificates of its instances would expire. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { chmodSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { onServer } from '../../support/load/mysql-load.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const DAY_MS = 86_400_000
const CLOCK = new URL('../../support/hosts/skewed-clock.ts', import.meta.url)

/** Returns the days for which the certificate that an instance presents is still valid. */
async function daysLeft(home: RegionHome, engine: string, { host, port }: InstanceStatus): Promise<number> {
  const verify = ['-CAfile', join(home.root, 'authority.crt'), '-verify_return_error', '-verify_ip', host]
  const args = ['s_client', '-starttls', engine, '-connect', `${host}:${port}`, ...verify]
  const client = promisify(execFile)('openssl', args)
  client.child.stdin?.end()
  return Math.round((+new X509Certificate((await client).stdout).validToDate - Date.now()) / DAY_MS)
}

type Query = (statement: string) => Promise<unknown>

/** @param inSession calls its second argument with a session on the writer */
async function checkRenewal(
  t: TestContext,
  engine: 'postgres' | 'mysql',
  inSession: (home: RegionHome, use: (query: Query) => Promise<void>) => Promise<void>,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-clock-'))
  t.after(() => rmSync(folder, { recursive: true }))
  chmodSync(folder, 0o755)
  const file = join(folder, 'skew')
  writeFileSync(file, `${-800 * DAY_MS}`)
  await using home = await RegionHome.make(['--engine', engine, '--readers', '1', '--memory-mib', '256'])
  home.environment.NODE_OPTIONS = `--import=${CLOCK}?file=${file}`
  await home.up()
  const { instances, api } = await home.status()
  const allDays = async () => `${await Promise.all(instances.map((each) => daysLeft(home, engine, each)))}`
  assert.equal(await allDays(), '20,20')

  await inSession(home, async (query) => {
    writeFileSync(`${file}.new`, '0')
    renameSync(`${file}.new`, file)
    const isRenewed = async () => {
      await Promise.all([query('SELECT 1'), pause(1000)])
      return (await allDays()) === '820,820'
    }
    await until('new certificates', isRenewed, 100_000)
    await query('CREATE SCHEMA later')
  }).catch((error: Error) => assert.fail(`${error.stack}\n${home.logs().slice(-8000)}`))

  const states = (all: readonly InstanceStatus[]) => all.map(({ name, enginePid, state }) => [name, enginePid, state])
  assert.deepEqual(states((await home.status()).instances), states(instances))
  const metrics = await (await fetch(`http://${api}/metrics`)).text()
  const gauges = metrics.matchAll(/^borealis_certificate_expiry_timestamp_seconds\{kind="(\w+)",.*\} (\d+)$/gm)
  assert.deepEqual(
    [...gauges].map(([, kind, seconds]) => `${kind} ${Math.round((1000 * Number(seconds) - Date.now()) / DAY_MS)}`),
    ['ca 2850', 'instance 820', 'instance 820'],
  )
}

const withoutMysql = await mysqlProblem()

describe('a writer and a reader get new certificates, and keep running', { concurrency: true }, () => {
  it('with PostgreSQL', (t) =>
    checkRenewal(t, 'postgres', async (home, use) => {
      const session = await home.connect()
      await use((statement) => session.query(statement)).finally(() => session.end())
    }))

  it('with MySQL', { skip: withoutMysql }, (t) => checkRenewal(t, 'mysql', onServer))
})
