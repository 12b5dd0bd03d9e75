import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CreateDBParameterGroupCommand, DescribeDBParameterGroupsCommand } from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'

describe('when the region’s disk is full', () => {
  const api = suiteApi()

  it('requests fail with a clear error, and change nothing', async () => {
    const create = (DBParameterGroupName: string) =>
      api.client.send(
        new CreateDBParameterGroupCommand({
          DBParameterGroupName,
          DBParameterGroupFamily: 'aurora-postgresql17',
          // Two pages of the database.
          Description: 'd'.repeat(8000),
        }),
      )
    const { database } = api.plane
    const pages = Number(database.prepare('PRAGMA page_count').get()?.page_count)
    database.exec(`PRAGMA max_page_count = ${pages}`)
    await assert.rejects(create('full'), {
      name: 'InsufficientStorageClusterCapacityFault',
      message: /disk .* is full/,
    })
    database.exec('PRAGMA max_page_count = 1000000')
    await create('other')
    const { DBParameterGroups = [] } = await api.client.send(new DescribeDBParameterGroupsCommand({}))
    const names = DBParameterGroups.map((group) => group.DBParameterGroupName)
    assert.ok(names.includes('other') && !names.includes('full'), `${names}`)
  })
})
