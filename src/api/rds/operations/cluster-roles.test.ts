import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import {
  AddRoleToDBClusterCommand,
  CreateDBClusterCommand,
  DescribeDBClustersCommand,
  RemoveRoleFromDBClusterCommand,
} from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'
import { accountDatabase } from '../../../records/accounts/account.ts'
import { putIdentity } from '../../../services/iam/identity-records.ts'

describe('roles of clusters', () => {
  const api = suiteApi()
  const cluster = { DBClusterIdentifier: 'shop' }
  const role = (name = 'import') => `arn:aws:iam::${api.plane.account}:role/${name}`
  const add = (FeatureName: string, RoleArn = role()) =>
    api.client.send(new AddRoleToDBClusterCommand({ ...cluster, FeatureName, RoleArn }))
  const remove = (FeatureName: string) =>
    api.client.send(new RemoveRoleFromDBClusterCommand({ ...cluster, FeatureName, RoleArn: role() }))
  const described = async () =>
    (await api.client.send(new DescribeDBClustersCommand(cluster))).DBClusters?.[0]?.AssociatedRoles

  before(async () => {
    for (const name of ['import', 'other'])
      putIdentity(accountDatabase(api.plane.database, undefined), {
        ...{ kind: 'role', name, id: `AROA${name}`, path: '/', createdMs: 0, inline: {}, attached: [] },
        role: { trust: '{}', description: '', maxSessionSeconds: 3600 },
      })
    const login = { MasterUsername: 'postgres', MasterUserPassword: 'correct-horse' }
    await api.client.send(new CreateDBClusterCommand({ ...cluster, ...login, Engine: 'aurora-postgresql' }))
  })

  it('are added, described and removed', async () => {
    assert.deepEqual(await described(), [])
    await add('s3Import')
    await add('lambda')
    assert.deepEqual(await described(), [
      { RoleArn: role(), FeatureName: 'Lambda', Status: 'ACTIVE' },
      { RoleArn: role(), FeatureName: 's3Import', Status: 'ACTIVE' },
    ])
    await remove('Lambda')
    assert.equal((await described())?.length, 1)
    await assert.rejects(remove('Lambda'), { name: 'DBClusterRoleNotFoundFault' })
  })

  it('are refused when they do not exist, have no use, or repeat a feature', async () => {
    await assert.rejects(add('s3Import'), { name: 'DBClusterRoleAlreadyExistsFault' })
    await assert.rejects(add('s3Import', role('other')), { name: 'DBClusterRoleAlreadyExistsFault' })
    await assert.rejects(add('s3Export', role('missing')), {
      name: 'InvalidParameterValue',
      message: /there is no role/,
    })
    await assert.rejects(add('s3Export', 'import'), { message: /RoleArn is not valid/ })
    await assert.rejects(add('SageMaker'), { message: /isn't supported.*s3Import, s3Export, Lambda/ })
  })
})
