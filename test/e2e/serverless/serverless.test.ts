// e2e: if-time
/** Serverless instances in a region, whether or not the machine lets it set limits. `test/e2e/serverless/scaling.test.ts` tests scaling under load. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { describe, it } from 'node:test'
import { CloudWatch } from '@aws-sdk/client-cloudwatch'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { hostSize } from '../../../src/instance/capacity/capacity-bounds.ts'
import { cgroupFolders } from '../../../src/system/sandbox/cgroup.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { ServerlessCluster } from '../../support/region/serverless-cluster.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const WAIT_MS = 120_000
const whyNot = whyNoMount() ?? (hostSize().acu < 2 && 'the machine has too little memory for 2 ACUs')

describe('a serverless cluster', { skip: whyNot }, () => {
  let home: RegionHome
  let cluster: ServerlessCluster

  withSharedRegion(async (shared) => {
    home = shared
    const group = { DBClusterParameterGroupName: 'large-buffers' }
    await home.api(async (rds) => {
      await rds.createDBClusterParameterGroup({
        ...group,
        DBParameterGroupFamily: 'aurora-postgresql17',
        Description: 'a',
      })
      const buffers = {
        ParameterName: 'shared_buffers',
        ParameterValue: '65536',
        ApplyMethod: 'pending-reboot',
      } as const
      await rds.modifyDBClusterParameterGroup({ ...group, Parameters: [buffers] })
    })
    const options = { engine: 'postgres', version: '17', range: { MinCapacity: 0.5, MaxCapacity: 1 } } as const
    cluster = await ServerlessCluster.create(home, 'app', { ...options, parameterGroup: 'large-buffers' })
  })

  it('has buffers for its minimum, whatever its group says, and connections for its maximum', async () => {
    await using session = await cluster.connect()
    assert.equal(await session.value('SHOW shared_buffers'), '256MB')
    assert.equal(await session.value('SHOW max_connections'), '225')
  })

  it('follows a new range without ending a session', async () => {
    await using session = await cluster.connect()
    await home.succeeds('cluster', 'modify', 'app', '--min-capacity=2', '--max-capacity=2')
    await cluster.untilCapacity(2)
    await until('the reload', async () => (await session.value('SHOW effective_cache_size')) === '2457MB', WAIT_MS)
    const { DBClusters: [described] = [] } = await home.api((rds) =>
      rds.describeDBClusters({ DBClusterIdentifier: 'app' }),
    )
    assert.deepEqual(described?.ServerlessV2ScalingConfiguration, { MinCapacity: 2, MaxCapacity: 2 })
    assert.equal(described?.DBClusterMembers?.[0]?.DBClusterParameterGroupStatus, 'pending-reboot')
  })

  it('has its capacity in metrics', async () => {
    const { id, secret, region } = await readAccessKey(homeAt(home.root))
    const credentials = { accessKeyId: id, secretAccessKey: secret }
    const cloudWatch = new CloudWatch({ endpoint: `http://${(await home.status()).api}`, region, credentials })
    const hasMaximum = async (MetricName: string, value: number): Promise<boolean> => {
      const { Datapoints = [] } = await cloudWatch.getMetricStatistics({
        ...{ Namespace: 'AWS/RDS', MetricName, Dimensions: [{ Name: 'DBClusterIdentifier', Value: 'app' }] },
        ...{ StartTime: new Date(Date.now() - 600_000), EndTime: new Date(Date.now() + 60_000), Period: 60 },
        Statistics: ['Maximum'],
      })
      await pause(200)
      return Datapoints.some(({ Maximum }) => Maximum === value)
    }
    try {
      await until('the capacity', () => hasMaximum('ServerlessDatabaseCapacity', 2), WAIT_MS)
      await until('its use', () => hasMaximum('ACUUtilization', 100), WAIT_MS)
    } finally {
      cloudWatch.destroy()
    }
  })

  it('says in an event and in status that its host has less than the maximum', async () => {
    const problem = /it gets at most [\d.]+ of 256 ACUs/
    await cluster.setRange({ MaxCapacity: 256 })
    await until('the event', async () => (await cluster.events()).some((text) => problem.test(text)), WAIT_MS)
    const { output } = await home.borealis('status')
    assert.match(output, /SERVERLESS INSTANCE.*\napp-1 +[\d.]+ +2 +256\n/)
    assert.match(output, problem)
  })

  it('has readers of tier 1 that are as large as a writer that was made provisioned', async () => {
    const cgroup = cluster.cgroup()
    const { run } = await cluster.instance()
    await cluster.setRange({ MinCapacity: 0.5, MaxCapacity: 2 })
    const change = { DBInstanceIdentifier: 'app-1', DBInstanceClass: 'db.t4g.small', ApplyImmediately: true }
    await home.api((rds) => rds.modifyDBInstance(change))
    await cluster.until('its restart', (now) => now.run > run && now.state === 'available')
    assert.equal((await cluster.instance()).capacity, null)
    if (typeof cgroup === 'object') assert.deepEqual(cgroupFolders(cgroup).filter(existsSync), [])
    await cluster.addInstance(2, { PromotionTier: 1 })
    await cluster.until("its writer's size", ({ capacity }) => (capacity?.acu ?? 0) >= 1, 2)
  })
})
