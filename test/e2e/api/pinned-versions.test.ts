// e2e: if-time
/** Clusters with Aurora's version names run the default build of their series, and say so. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

describe('a pinned version', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })

  const run = async (...args: readonly string[]) => (await home.succeeds(...args)).trim()

  it('of PostgreSQL is the name in the API and in aurora_version(), also after a change and in a clone', async () => {
    const { name: build } = engineNamed('postgres').versions.select('17')
    const versionsIn = async (cluster: string) => {
      const client = await home.connect(cluster)
      try {
        const { rows } = await client.query("SELECT aurora_version() AS name, split_part(version(), ' ', 2) AS real")
        return rows[0] as { name: string; real: string }
      } finally {
        await client.end()
      }
    }
    const created = await run('cluster', 'create', 'pinned', '--engine-version', '17.5')
    assert.ok(created.endsWith(`version 17.5 runs on PostgreSQL ${build}`), created)
    assert.ok((await run('status')).includes(`postgres ${build} (as 17.5)`))
    const { name, real } = await versionsIn('pinned')
    assert.equal(name, '17.5.0')
    assert.match(real, /^17\.[1-9]\d$/)

    const { enginePid } = await home.writer('pinned')
    await run('cluster', 'modify', 'pinned', '--engine-version', '17.7')
    await until('the new name', async () => (await versionsIn('pinned')).name === '17.7.0')
    assert.equal((await home.writer('pinned')).enginePid, enginePid)

    await run('cluster', 'branch', 'pinned', 'pinned-copy')
    assert.match(await run('cluster', 'list'), /^pinned-copy +postgres 17\.7 /m)
    assert.equal((await versionsIn('pinned-copy')).name, '17.7.0')
  })
})
