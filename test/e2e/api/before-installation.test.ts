// e2e: always
/** A region in which no engine is installed answers requests about parameters without installing one. */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { RegionHome } from '../../support/region/region-home.ts'

it('parameter groups can be changed before their engine is installed', async () => {
  await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
  const engines = join(home.root, 'engines')
  unlinkSync(engines)
  mkdirSync(engines)
  home.environment.BOREALIS_MYSQL = ''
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
})
