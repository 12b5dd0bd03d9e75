/**
 * A home with the paused serverless cluster `app`. Its instance has a Performance Insights history, and its database a disabled
 * subscription whose publisher does not exist.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PI } from '@aws-sdk/client-pi'
import { until } from '../harness/waiting.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION } from './archive.ts'
import { createCluster, POSTGRES_CLUSTER } from './clusters.ts'
import { clientConfig } from './home-and-store.ts'

/** A file in the home with the time at which it was packed. */
export const PACKED_AT = 'packed-at'

/** Returns the statements that were sampled in the hour before a time. */
export async function sampledStatements(pi: PI, Identifier: string | undefined, endMs: number): Promise<string[]> {
  const { Keys = [] } = await pi.describeDimensionKeys({
    ...{ ServiceType: 'RDS', Identifier, StartTime: new Date(endMs - 3_600_000), EndTime: new Date(endMs) },
    ...{ Metric: 'db.load.avg', GroupBy: { Group: 'db.sql_tokenized' } },
  })
  return Keys.flatMap(({ Dimensions }) => Dimensions?.['db.sql_tokenized.statement'] ?? [])
}

export async function packServerless(file: string): Promise<void> {
  await using home = await RegionHome.make(SMALL_REGION)
  await home.up()
  const ServerlessV2ScalingConfiguration = { MinCapacity: 0, MaxCapacity: 1 }
  await createCluster(home, 'app', { ...POSTGRES_CLUSTER, ServerlessV2ScalingConfiguration }, ['db.serverless'])
  const { DBInstance } = await home.api((rds) =>
    rds.modifyDBInstance({ DBInstanceIdentifier: 'app-1', EnablePerformanceInsights: true }),
  )
  const client = await home.connect('app')
  await client.query('CREATE TABLE ledger (id int PRIMARY KEY); INSERT INTO ledger SELECT generate_series(1, 100)')
  await client.query(`CREATE SUBSCRIPTION feed CONNECTION 'host=publisher.invalid password=Feed-Secret-1'
    PUBLICATION everything WITH (connect = false)`)
  const pi = new PI(await clientConfig(home))
  const isSampled = async (): Promise<boolean> => {
    await client.query('SELECT pg_sleep(3)')
    return (await sampledStatements(pi, DBInstance?.DbiResourceId, Date.now())).some((text) => /pg_sleep/.test(text))
  }
  await until('the statement is sampled', isSampled, 120_000)
  await client.end()
  await until('app pauses', async () => (await home.borealis('cluster', 'pause', 'app')).status === 0, 120_000)
  await home.down()
  writeFileSync(join(home.root, PACKED_AT), new Date().toISOString())
  pack(file, { borealis: home.root })
}
