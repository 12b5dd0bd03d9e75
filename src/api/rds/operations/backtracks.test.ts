import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import {
  BacktrackDBClusterCommand,
  type BacktrackDBClusterMessage,
  CreateDBClusterCommand,
  DescribeDBClusterBacktracksCommand,
  DescribeDBClustersCommand,
  ModifyDBClusterCommand,
} from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'

const HOUR_MS = 3_600_000

describe('backtracking a cluster', () => {
  const api = suiteApi()
  const user = { MasterUsername: 'boss', MasterUserPassword: 'correct-horse' }
  const describeCluster = async (name: string) =>
    (await api.client.send(new DescribeDBClustersCommand({ DBClusterIdentifier: name }))).DBClusters?.[0]
  const backtrack = (input: Partial<BacktrackDBClusterMessage>) =>
    api.client.send(new BacktrackDBClusterCommand({ DBClusterIdentifier: 'demo', BacktrackTo: new Date(), ...input }))
  const list = async (input: object = {}) =>
    (await api.client.send(new DescribeDBClusterBacktracksCommand({ DBClusterIdentifier: 'demo', ...input })))
      .DBClusterBacktracks

  before(async () => {
    for (const [name, Engine, BacktrackWindow] of [
      ['demo', 'aurora-mysql', 7200],
      ['plain', 'aurora-postgresql', undefined],
    ] as const) {
      const wanted = { DBClusterIdentifier: name, Engine, BacktrackWindow, ...user }
      await api.client.send(new CreateDBClusterCommand(wanted))
      api.fake.createInstance(name)
    }
    await api.fake.settled()
  })

  it('shows the window and the earliest time', async () => {
    const { BacktrackWindow, EarliestBacktrackTime } = (await describeCluster('demo')) ?? {}
    assert.equal(BacktrackWindow, 7200)
    assert(EarliestBacktrackTime instanceof Date)
    assert.equal((await describeCluster('plain'))?.EarliestBacktrackTime, undefined)
  })

  it('is listed, with its status', async () => {
    assert.deepEqual(await list(), [])
    const to = new Date()
    const { BacktrackIdentifier = '', Status, BacktrackTo } = await backtrack({ BacktrackTo: to })
    assert.match(BacktrackIdentifier, /^[0-9a-f-]{36}$/)
    assert.deepEqual([Status, BacktrackTo], ['pending', to])
    await api.fake.settled()
    const [only, ...others] = (await list()) ?? []
    assert.deepEqual([only?.Status, only?.DBClusterIdentifier, others], ['completed', 'demo', []])
    assert.equal((await list({ BacktrackIdentifier }))?.length, 1)
    const filter = (Value: string) => list({ Filters: [{ Name: 'db-cluster-backtrack-status', Values: [Value] }] })
    assert.deepEqual([(await filter('completed'))?.length, (await filter('failed'))?.length], [1, 0])
  })

  for (const [what, input, name, message] of [
    ['a time in the future', { BacktrackTo: new Date(Date.now() + HOUR_MS) }, 'InvalidParameterValue', /in the future/],
    ['a time before the window', { BacktrackTo: new Date(0) }, 'InvalidParameterValue', /earliest backtrack time/],
    ['an unknown cluster', { DBClusterIdentifier: 'nobody' }, 'DBClusterNotFoundFault', /nobody/],
    ['a cluster without a window', { DBClusterIdentifier: 'plain' }, 'InvalidDBClusterStateFault', /BacktrackWindow/],
  ] as const)
    it(`refuses ${what}`, () => assert.rejects(backtrack(input), { name, message }))

  it('uses the earliest time instead if the request says so', async () => {
    const early = { BacktrackTo: new Date(0), UseEarliestTimeOnPointInTimeUnavailable: true }
    const { BacktrackTo } = await backtrack(early)
    assert.deepEqual(BacktrackTo, (await describeCluster('demo'))?.EarliestBacktrackTime)
    await api.fake.settled()
  })

  it('can be enabled and disabled, with a window of up to 72 hours', async () => {
    const modify = (BacktrackWindow: number) =>
      api.client.send(new ModifyDBClusterCommand({ DBClusterIdentifier: 'plain', BacktrackWindow }))
    await assert.rejects(modify(259_201), { name: 'InvalidParameterValue' })
    assert.equal((await modify(259_200)).DBCluster?.BacktrackWindow, 259_200)
    assert.equal((await modify(0)).DBCluster?.BacktrackWindow, 0)
  })

  it('does not know backtracks that never were', () =>
    assert.rejects(list({ BacktrackIdentifier: '123e4567-e89b-12d3-a456-426655440000' }), {
      name: 'DBClusterBacktrackNotFoundFault',
    }))
})
