import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CreateDBClusterCommand, CreateDBInstanceCommand } from '@aws-sdk/client-rds'
import { suiteApi } from '../../../test/support/api/api-server.ts'

describe('requests as people write them', () => {
  const api = suiteApi()
  const engine = { Engine: ' Aurora-PostgreSQL', EngineVersion: '17 ' }

  it('can have spaces around values, and names and engines in any case', async () => {
    const login = { MasterUsername: 'postgres', MasterUserPassword: 'correct-horse' }
    const { DBCluster } = await api.client.send(
      new CreateDBClusterCommand({
        ...engine,
        ...login,
        DBClusterIdentifier: ' Shop ',
        AvailabilityZones: [''],
        PreferredBackupWindow: '4:30 - 5:00',
      }),
    )
    assert.deepEqual([DBCluster?.DBClusterIdentifier, DBCluster?.Engine], ['shop', 'aurora-postgresql'])
    assert.equal(DBCluster?.PreferredBackupWindow, '04:30-05:00')
  })

  it('can repeat settings of the cluster for an instance; a refusal names all others', async () => {
    const names = { DBClusterIdentifier: 'SHOP', DBInstanceIdentifier: 'Shop-1', DBInstanceClass: 'DB.T4G.medium' }
    const instance = { ...engine, ...names, Port: 5432, BackupRetentionPeriod: 1 }
    await assert.rejects(api.client.send(new CreateDBInstanceCommand({ ...instance, Port: 5433, DBName: 'other' })), {
      name: 'InvalidParameterCombination',
      message: /Set DBName, Port for the DB Cluster/,
    })
    const { DBInstance } = await api.client.send(new CreateDBInstanceCommand(instance))
    assert.equal(DBInstance?.DBInstanceClass, 'db.t4g.medium')
  })
})
