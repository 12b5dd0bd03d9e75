import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { describe, it } from 'node:test'
import { accountDatabase } from '../../records/accounts/account.ts'
import { createNetworkTables, Network } from '../../records/network/network.ts'
import { allTraffic, DEFAULT_VPC, defaultGroupId } from '../../records/network/vpc-defaults.ts'
import { createSubnetGroupTable } from '../../records/resources/subnet-groups.ts'
import { admissionOf } from './connection-rules.ts'
import { closedNetwork, DEFAULT_NETWORK, sameNetwork } from './copied-network.ts'

describe('the network of a copy', () => {
  const database = new DatabaseSync(':memory:')
  createNetworkTables(database)
  createSubnetGroupTable(database)
  const account = '111122223333'
  const owner = { database: accountDatabase(database, account), account, zones: ['local-1a', 'local-1b'] }
  const network = new Network(owner)
  network.put({ id: 'sg-1', vpc: DEFAULT_VPC, name: 'office', description: '', rules: [] })
  const inGroups = (...securityGroups: string[]) => ({ ...DEFAULT_NETWORK, securityGroups })

  it('is that of its source', () => {
    assert.deepEqual(sameNetwork(owner, inGroups('sg-1')), inGroups('sg-1'))
    assert.deepEqual(sameNetwork(owner, { ...inGroups('sg-1'), subnetGroup: 'lost' }), inGroups('sg-1'))
    assert.deepEqual(sameNetwork(owner, inGroups(defaultGroupId('444455556666', DEFAULT_VPC))), DEFAULT_NETWORK)
  })

  it('does not fall back to the default group', () => {
    for (const source of [
      inGroups('sg-2'),
      inGroups(defaultGroupId(account, DEFAULT_VPC), 'sg-2'),
      { subnetGroup: 'lost', vpc: 'vpc-1', securityGroups: [] },
    ])
      assert.equal(sameNetwork(owner, source), undefined)
  })

  it('admits no client instead, even if an earlier copy of that name was opened', () => {
    const close = () => closedNetwork(owner, 'shop', () => {})
    const first = close()
    assert.deepEqual(close(), first)
    const rules = [allTraffic('sgr-1', false, { kind: 'ipv4', cidr: '0.0.0.0/0' })]
    network.put({ ...network.find('security-group', first.securityGroups[0]!)!, rules })
    assert.deepEqual(admissionOf(owner, { ...close(), port: 5432, publiclyAccessible: true }).ranges, [])
  })
})
