/** The endpoints of two DSQL processors, with the real commit path and catalog on plain PostgreSQL servers. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { DsqlEndpoints } from '../../dsql-endpoints.ts'
import { testClients } from '../../dsql-sessions/clients.ts'
import { testLogins } from '../../dsql-sessions/logins.ts'
import { testProtocol } from '../../dsql-sessions/protocol.ts'
import { testTransactions } from '../../dsql-sessions/transactions.ts'

describe('the endpoint of a DSQL processor', () => {
  let endpoints: DsqlEndpoints | undefined
  const dsql = (): DsqlEndpoints => endpoints ?? assert.fail('the cluster has not started')
  before(async () => {
    endpoints = await DsqlEndpoints.start()
  })
  after(() => endpoints?.stop())

  describe('logins', () => testLogins(dsql))
  describe('protocol', () => testProtocol(dsql))
  describe('transactions', () => testTransactions(dsql))
  describe('clients', () => testClients(dsql))

  it('has logged no fault of its own, and stopped no processor', () => {
    assert.deepEqual([...dsql().logged, ...dsql().cluster.failures], [])
  })
})
