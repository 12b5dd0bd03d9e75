// e2e: always
/** Tries the tables of `test/e2e/security/forbidden` with the default version of each engine. */
import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { waitForExport } from '../../../src/cli/client/api-progress.ts'
import { ENGINES } from '../../../src/engine/engines.ts'
import { readParquet } from '../../support/api/parquet-rows.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

import { PATIENCE_MS, startRegion, tryAllTables, UP_ARGUMENTS } from './forbidden/all-tables.ts'

describe('forbidden actions', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  before(async () => {
    home = await RegionHome.make(UP_ARGUMENTS)
    await startRegion(home)
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('exports go into a listed folder through the API, and into any folder by the command, but never through links', async () => {
    const at = (path: string): string => join(home.root, path)
    await home.succeeds('cluster', 'create', 'source')
    const client = await home.connect('source')
    await client.query('CREATE TABLE numbers AS SELECT 7 AS n').finally(() => client.end())
    for (const folder of ['unlisted', 'exports/daily']) mkdirSync(at(folder))
    const linked = await home.borealis('export', 'source', '--to', at('exports/link/unlisted'))
    assert.match(linked.output, /exports\/link must be a directory, not a link/)
    await home.succeeds('export', 'source', '--to', at('unlisted'), '--name', 'Any')
    const files = globSync(at('unlisted/any/postgres/public.numbers/1/*.parquet')).map((path) => readFileSync(path))
    assert.deepEqual((await readParquet(files)).rows, [{ n: 7 }])
    assert(!existsSync(at('unlisted/any/.unfinished')))
    await home.api(async (rds) => {
      const SourceArn = (await rds.describeExportTasks({ ExportTaskIdentifier: 'any' })).ExportTasks?.[0]?.SourceArn
      const task = { ExportTaskIdentifier: 'listed', SourceArn, IamRoleArn: '', KmsKeyId: '' }
      await assert.rejects(rds.startExportTask({ ...task, S3BucketName: at('unlisted') }), /--export-folder/)
      await rds.startExportTask({ ...task, S3BucketName: at('exports'), S3Prefix: 'daily' })
      await waitForExport(rds, 'listed')
      await until('its temporary cluster is gone', async () => (await home.status()).clusters.length === 1, PATIENCE_MS)
    })
    assert(existsSync(at('exports/daily/listed/export_info_listed.json')))
    await home.succeeds('cluster', 'delete', 'source')
  })

  for (const engine of ENGINES) it(engine.productName, (t) => tryAllTables(t, home, engine, engine.versions.select()))
})
