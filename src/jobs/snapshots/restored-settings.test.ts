import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { describe, it } from 'node:test'
import { accountDatabase } from '../../records/accounts/account.ts'
import { createNetworkTables, Network } from '../../records/network/network.ts'
import { DEFAULT_VPC } from '../../records/network/vpc-defaults.ts'
import { createSubnetGroupTable } from '../../records/resources/subnet-groups.ts'
import { restoreSettings } from './restored-settings.ts'
import type { SnapshotCluster } from './snapshot.ts'

describe('a cluster that is restored from a backup store', () => {
  it('keeps only the parts of its network that the region has', () => {
    using database = new DatabaseSync(':memory:')
    createNetworkTables(database)
    createSubnetGroupTable(database)
    const account = '111122223333'
    const owner = { database: accountDatabase(database, account), account, zones: ['local-1a', 'local-1b'] }
    new Network(owner).put({ id: 'sg-1', vpc: DEFAULT_VPC, name: 'office', description: '', rules: [] })
    const settings = { subnetGroup: 'lost', vpc: 'vpc-1', securityGroups: ['sg-1', 'sg-2'] }
    const cluster = { settings, parameterGroup: null } as unknown as SnapshotCluster
    assert.deepEqual(restoreSettings(owner, cluster, 5432), {
      port: 5432,
      subnetGroup: 'default',
      vpc: DEFAULT_VPC,
      securityGroups: ['sg-1'],
    })
  })
})
