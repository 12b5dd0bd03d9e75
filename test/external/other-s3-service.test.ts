// e2e: release
/**
 * Backups in an S3 service that we have not written: installs s3rver from npm into a temporary folder, and backs up and restores a
 * cluster with it.
 *
 *     node_modules/.bin/node test/external/other-s3-service.test.ts
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { runProgram } from '../support/filesystem/fuse-mounts.ts'
import { endWithUs, whenWeEnd } from '../support/harness/child-processes.ts'
import { until } from '../support/harness/waiting.ts'
import { RegionHome } from '../support/region/region-home.ts'

const SERVICE = 's3rver@3.7.1'
const BUCKET = 'backups'

const freePort = (): Promise<number> =>
  new Promise((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const address = server.address()
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : 0))
    })
  })

it(`a cluster is backed up to ${SERVICE} and restored from it`, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-s3-'))
  whenWeEnd(() => rmSync(folder, { recursive: true, force: true }))

  const installed = await runProgram('npm', ['install', '--prefix', folder, '--no-audit', '--no-fund', SERVICE], {})
  assert.equal(installed.status, 0, installed.output)
  const port = await freePort()
  const objects = join(folder, 'objects')
  mkdirSync(objects)
  const place = ['--address', '127.0.0.1', '--port', `${port}`, '--directory', objects, '--configure-bucket', BUCKET]
  const service = endWithUs(
    spawn(process.execPath, [join(folder, 'node_modules/s3rver/bin/s3rver.js'), ...place], { stdio: 'ignore' }),
  )
  const endpoint = `http://127.0.0.1:${port}`
  await until('the service answers', () =>
    fetch(endpoint).then(
      () => true,
      () => false,
    ),
  )

  const home = await RegionHome.make(['--copies', '1'])
  Object.assign(home.environment, {
    BOREALIS_BACKUP_STORE: `s3://${BUCKET}/some/prefix?endpoint=${endpoint}&region=us-east-1`,
    AWS_ACCESS_KEY_ID: 'S3RVER',
    AWS_SECRET_ACCESS_KEY: 'S3RVER',
  })
  const count = async (cluster: string): Promise<number> => {
    const client = await home.connect(cluster)
    try {
      return (await client.query('SELECT count(*)::int AS count FROM kept')).rows[0].count
    } finally {
      await client.end()
    }
  }

  try {
    await home.up()
    const client = await home.connect()
    await client.query("CREATE TABLE kept AS SELECT i, repeat('x', 500) FROM generate_series(1, 50000) i")
    await home.succeeds('snapshot', 'create', 'demo', 'one')
    console.log((await home.succeeds('snapshot', 'check', 'one')).trim())
    await client.query('INSERT INTO kept VALUES (0)')
    const writtenMs = Date.now()
    await client.query('CREATE TABLE other (i int)')
    await client.end()
    const latest = async (): Promise<number> => Date.parse((await home.status()).clusters[0]?.backup?.latest ?? '')
    await until('the last change is stored', async () => (await latest()) > writtenMs, 120_000)
    const { BOREALIS_BACKUP_STORE: store = '' } = home.environment
    await home.succeeds('restore', 'demo', 'newest', '--from', store)
    await home.succeeds('restore', 'demo', 'older', '--from', store, '--snapshot', 'one')
    assert.deepEqual([await count('newest'), await count('older')], [50_001, 50_000])
    await home.succeeds('snapshot', 'delete', 'one')
  } finally {
    await home[Symbol.asyncDispose]()
    service.kill()
  }
})
