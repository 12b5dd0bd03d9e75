// e2e: if-time
/** A region in which no engine is installed answers requests about parameters without installing one, and reports a failed download. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readdirSync, unlinkSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { it } from 'node:test'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { RegionHome } from '../../support/region/region-home.ts'

it('parameter groups can be changed before their engine is installed', async (t) => {
  await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
  const engines = join(home.root, 'engines')
  unlinkSync(engines)
  mkdirSync(engines)
  home.environment.BOREALIS_MYSQL = ''
  // Downloads fail, as this proxy closes each connection.
  await using proxy = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  Object.assign(home.environment, { http_proxy: url, https_proxy: url, no_proxy: '', NO_PROXY: '' })
  await home.up()
  await home.api(async (rds) => {
    const families = new Set<string>()
    for await (const { DBEngineVersions = [] } of rds.paginateDescribeDBEngineVersions({}))
      for (const { DBParameterGroupFamily = '' } of DBEngineVersions) families.add(DBParameterGroupFamily)
    assert.ok(families.size > 1)
    for (const family of families) {
      const group = { DBClusterParameterGroupName: family.replace('.', '-') }
      await rds.createDBClusterParameterGroup({ ...group, DBParameterGroupFamily: family, Description: 'test' })
      const set = (ParameterName: string, ParameterValue: string) =>
        rds.modifyDBClusterParameterGroup({
          ...group,
          Parameters: [{ ParameterName, ParameterValue, ApplyMethod: 'pending-reboot' }],
        })
      await set('max_connections', '77')
      await assert.rejects(set('max_connections', '-1'), /allowed are/)
      await assert.rejects(set('max_connection', '77'), /Could not find parameter/)
      const { Parameters = [] } = await rds.describeDBClusterParameters({ ...group, Source: 'user' })
      assert.deepEqual(
        Parameters.map(({ ParameterValue }) => ParameterValue),
        ['77'],
      )
      await rds.resetDBClusterParameterGroup({ ...group, ResetAllParameters: true })
      await rds.describeEngineDefaultParameters({ DBParameterGroupFamily: family })
    }
  })
  assert.deepEqual(readdirSync(engines), [])

  const skip = findCondaClient() === undefined && 'micromamba is not installed'
  await t.test('and a download that cannot work ends cluster create with its reason', { skip }, async () => {
    const { status, output } = await home.borealis(
      'cluster',
      'create',
      'shop',
      '--engine',
      'mysql',
      '--engine-version',
      '8.0',
      '--readers',
      '1',
    )
    assert.equal(status, 1, output)
    assert.match(output, /shop-1 cannot start: .*conda-forge cannot be reached/)
  })
})
