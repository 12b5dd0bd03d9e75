// e2e: if-time
/**
 * Uses a cluster like Aurora: fault injection, and AWS's unmodified wrapper of `pg`, which recognises Aurora, discovers the
 * topology, reads from a reader and continues after a failover. Then rewinds the cluster.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { parseVolumeName } from '../../../src/protocol/lsn.ts'
import { readVolume } from '../../../src/volume/records/registry-cells.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { checkWrapper } from '../../support/engines/wrapper-failover.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { checkBacktrack } from '../../support/region/backtrack-check.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { foreignUser } from '../../support/security/foreign-user.ts'
import { securityProblems } from '../../support/security/security-page.ts'

const PACKAGES = join(import.meta.dirname, '../../../node_modules')
const skip = whyNoMount() ?? false

describe('a cluster, for clients of Aurora', { skip }, () => {
  let home: RegionHome
  before(async () => {
    home = await RegionHome.make(['--memory-mib', '128', '--readers', '2'])
    await home.up()
    await until(
      'the readers are available',
      async () => {
        const { instances } = await home.status()
        return instances.length === 3 && instances.every(({ state }) => state === 'available')
      },
      120_000,
    )
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('gives other users no more access than docs/reference/sockets-and-files.md says', async (t) => {
    const other = foreignUser()
    if (other === undefined) return t.skip('changing the user needs root')
    assert.deepEqual(await securityProblems(home, other), [])
  })

  it('injects faults by command', async () => {
    assert.match(
      await home.succeeds('fault', 'slow-disk', 'a2', '--ms', '1-2', '--seconds', '600'),
      /^a2: slow-disk, 100 %/,
    )
    assert.match(await home.succeeds('fault', 'cut', 'c', '--seconds', '5'), /c1: cut, \d s left\nc2: cut, \d s left/)
    assert.match(await home.succeeds('fault', 'list'), /a2 +slow-disk +100 %, 1 to 2 ms, \d+ s left/)
    const unknown = await home.borealis('fault', 'cut', 'x9')
    assert.deepEqual([unknown.status, /no zone or storage node x9/.test(unknown.output)], [1, true], unknown.output)
    const wrong = await home.borealis('fault', 'slow-disk', 'a1', '--percent', '101')
    assert.deepEqual([wrong.status, /--percent 101/.test(wrong.output)], [2, true], wrong.output)
  })

  it('injects faults by SQL, until they are ended', async () => {
    const client = await home.connect()
    try {
      await client.query('SELECT aurora_inject_disk_congestion(50, 5, true, 600, 1, 2)')
      await client.query('SELECT aurora_inject_replica_failure(10, 1)')
      await assert.rejects(client.query(`SELECT aurora_inject_replica_failure(10, 1, 'nobody')`), /no reader nobody/)
    } finally {
      await client.end()
    }
    assert.match(await home.succeeds('fault', 'list'), /c2 +slow-disk +50 %, 1 to 2 ms/)
    await home.succeeds('fault', 'heal')
    assert.match(await home.succeeds('fault', 'list'), /no faults are active/)
  })

  it('answers requests of SQL functions for buckets', async () => {
    const client = await home.connect()
    try {
      await client.query('CREATE EXTENSION aws_s3 CASCADE')
      const statement = `SELECT aws_s3.query_export_to_s3('SELECT 1 AS a', aws_commons.create_s3_uri('data', 'a'))`
      await assert.rejects(client.query(statement), /the cluster has no IAM role for the feature s3Export/)
    } finally {
      await client.end()
    }
  })

  it("lets AWS's wrapper of pg discover the topology, split reads from writes, and survive a failover", () =>
    checkWrapper(home, 'postgres', PACKAGES))

  it('can be rewound and brought forward again, even if its region is killed meanwhile', () =>
    checkBacktrack(home, (statements, instance) =>
      home.succeeds('psql', 'demo', ...(instance === undefined ? [] : [`--host=${instance.host}`]), '-Atc', statements),
    ))

  it('restores a snapshot without copying data, with all committed rows and none that came later', async () => {
    await home.succeeds('psql', 'demo', '-c', 'CREATE TABLE kept AS SELECT 1 AS id')
    await home.succeeds('snapshot', 'create', 'demo', 'first')
    await home.succeeds('psql', 'demo', '-c', 'INSERT INTO kept VALUES (2)')
    await home.succeeds('snapshot', 'restore', 'first', 'restored')
    assert.equal(await home.succeeds('psql', 'restored', '-Atc', 'SELECT id FROM kept'), '1\n')
    const { clusters } = await home.status()
    const volumeOf = (cluster: string) =>
      parseVolumeName(clusters.find(({ name }) => name === cluster)?.volume.id ?? '') ?? assert.fail()
    const registry = SqliteRegistry.open(homeAt(home.root).registry)
    const { record } = await readVolume(registry, volumeOf('restored'))
    registry.close()
    assert.equal(record.parent?.volume, volumeOf('demo'))
  })
})
