// e2e: release
/**
 * Builds the `Dockerfile` with Podman, and runs the commands of the manual, with Docker Compose on Podman's API. Regions run in a
 * network without a route out, so they can only use the engines of the image.
 *
 *   node_modules/.bin/node test/e2e/package/container-image.test.ts [--base FOLDER] [--keep FOLDER [--built]]
 *
 * `--base` skips debootstrap. `--built` uses the image that an earlier run has kept.
 *
 * Needs root, Debian's debootstrap, podman, crun and catatonit, micromamba, and the registries of Debian, npm and conda-forge.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { installFromCondaForge } from '../../../src/engine/packages/conda-forge.ts'
import { until } from '../../support/harness/waiting.ts'
import { isComplete } from '../../support/hosts/hosts-region.ts'
import { missingProgram } from '../../support/packaging/debian-root.ts'
import { buildImage } from '../../support/packaging/image.ts'
import { Podman } from '../../support/packaging/podman.ts'

const ROOT = join(import.meta.dirname, '../../..')
const START_MS_MAX = 300_000
const MAY_MOUNT = ['--device', '/dev/fuse', '--cap-add', 'SYS_ADMIN', '--security-opt', 'apparmor=unconfined']

const { values } = parseArgs({
  options: { base: { type: 'string' }, keep: { type: 'string' }, built: { type: 'boolean', default: false } },
})

/** A test of a project that uses the library, without a test runner. */
const LIBRARY_USER = `
const { startCluster } = require('borealis')
const { execFileSync } = require('node:child_process')
startCluster().then(async (db) => {
  const query = (sql) => execFileSync('psql', [db.url, '-Atc', sql], { encoding: 'utf8' }).trim()
  query('CREATE TABLE kept AS SELECT 1')
  await db.snapshot()
  query('DROP TABLE kept')
  await db.reset()
  console.log(db.storage, query('SELECT count(*) FROM kept'))
  await db.stop()
})`

/** Repeats a command until it succeeds. */
const eventually = (what: string, command: () => string): Promise<string> =>
  until(
    what,
    async () => {
      try {
        return command()
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 3000))
        return false
      }
    },
    START_MS_MAX,
  )

it('the container image', { skip: missingProgram('debootstrap', 'podman', 'micromamba') }, async (t) => {
  const folder = values.keep ?? mkdtempSync(join(tmpdir(), 'borealis-image-'))
  using cleanUp = new DisposableStack()
  if (values.keep === undefined) cleanUp.defer(() => rmSync(folder, { recursive: true, force: true }))
  const engine = cleanUp.use(await Podman.start(folder))
  const podman = (...args: string[]) => engine.run('podman', ...args)
  if (!values.built) {
    buildImage(engine, folder, values.base)
    await installFromCondaForge(['docker-compose=2.40.1'], join(folder, 'compose'))
  }

  const query = (port: number, password: string, sql: string) =>
    engine.run('psql', `postgres://postgres:${password}@127.0.0.1:${port}?connect_timeout=10`, '-qAtc', sql)

  /** Starts a region twice. */
  async function keepsData(volume: string, options: readonly string[]): Promise<void> {
    podman('volume', 'rm', '--force', volume)
    for (const expected of ['1', '2']) {
      const mounts = ['--publish=127.0.0.1:5432:5432', `--volume=${volume}:/var/lib/borealis`]
      const id = podman('run', '--detach', '--stop-timeout=60', ...options, ...mounts, 'borealis')
      const logs = () => engine.run('sh', '-c', `podman logs ${id} 2>&1`)
      await eventually('the region', () => engine.run('sh', '-c', `podman logs ${id} 2>&1 | grep 'Ctrl-C stops it'`))
      const sql = 'CREATE TABLE IF NOT EXISTS starts (); INSERT INTO starts DEFAULT VALUES; SELECT count(*) FROM starts'
      assert.equal(query(5432, podman('exec', id, 'borealis', 'cluster', 'password', 'demo'), sql), expected)
      assert.equal(logs().includes('in ordinary directories'), options.length === 0)
      podman('stop', id)
      assert.equal(podman('wait', id), '0')
      podman('rm', id)
    }
  }

  await t.test('downloads an engine for tests, which get a volume or a folder', () => {
    const library = ['--volume=cache:/var/cache/borealis', '--env=NODE_PATH=/opt/borealis/lib/node_modules']
    const test = (options: readonly string[]) =>
      engine.runOnline(
        'podman',
        'run',
        '--rm',
        '--network=host',
        ...library,
        ...options,
        'borealis',
        'node',
        '-e',
        LIBRARY_USER,
      )
    assert.match(test(MAY_MOUNT), /^volume 1$/m)
    assert.match(test([]), /^folder 1$/m)
  })

  await t.test('with /dev/fuse, a region runs and keeps its data', () => keepsData('mounted', MAY_MOUNT))

  await t.test('without /dev/fuse, the same region says what is missing', () => {
    const output = engine.run('sh', '-c', 'podman run --rm --volume=mounted:/var/lib/borealis borealis 2>&1; echo $?')
    assert.match(output, /--device \/dev\/fuse --cap-add SYS_ADMIN.*\n1$/s)
  })

  await t.test('without /dev/fuse, a new region keeps its data in a folder', () => keepsData('plain', []))

  await t.test('the hosts of the Compose file form a region, which survives the loss of the first', async () => {
    for (const number of [1, 2, 3]) {
      podman('volume', 'rm', '--force', `borealis_host-${number}`)
      podman('tag', 'borealis', `docker.io/library/borealis-host-${number}`)
    }
    const compose = (...args: string[]) =>
      engine.run(join(folder, 'compose/bin/docker-compose'), `--file=${ROOT}/deploy/compose.yaml`, ...args)
    const borealis = (...args: string[]) => compose('exec', '--no-TTY', 'host-2', 'borealis', ...args)
    try {
      compose('up', '--detach', '--no-build', 'host-1', 'host-2')
      // Podman needs systemd to run health checks by itself.
      await eventually('the second host', () => `${podman('healthcheck', 'run', 'borealis-host-2-1')}.`)
      compose('up', '--detach', '--no-build', '--no-deps', 'host-3')
      await eventually('three complete hosts', () => {
        const status = borealis('status', '--json')
        assert(isComplete(JSON.parse(status)))
        return status
      })
      const password = borealis('cluster', 'password', 'demo')
      query(5433, password, 'CREATE TABLE kept AS SELECT 7 AS id')
      compose('kill', 'host-1')
      const sql = 'INSERT INTO kept VALUES (8); SELECT count(*) FROM kept WHERE id = 7'
      assert.equal(await eventually('a commit', () => query(5432, password, sql)), '1')
    } catch (error) {
      console.log(compose('logs', '--tail=40'))
      throw error
    }
  })
})
