/** Creates the clusters of released homes. They are not encrypted, as encrypted blocks do not compress. */
import type { CreateDBClusterMessage } from '@aws-sdk/client-rds'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'

export const POSTGRES_CLUSTER = {
  ...{ Engine: 'aurora-postgresql', EngineVersion: '17' },
  ...{ MasterUsername: 'postgres', MasterUserPassword: 'Master-Secret-1' },
}

/** Covers the recovery of all instances on a busy machine. */
const AVAILABLE_MS_MAX = 240_000

export async function untilAvailable(home: RegionHome, cluster: string): Promise<void> {
  const isAvailable = async (): Promise<boolean> => {
    const instances = (await home.status()).instances.filter((each) => each.cluster === cluster)
    return instances.length > 0 && instances.every(({ state }) => state === 'available')
  }
  await until(`${cluster} is available`, isAvailable, AVAILABLE_MS_MAX)
}

/** Resolves when the instances `NAME-1` and so on are available. @param classes one for each instance */
export async function createCluster(
  home: RegionHome,
  name: string,
  settings: Omit<CreateDBClusterMessage, 'DBClusterIdentifier'>,
  classes: readonly string[] = ['db.t4g.micro'],
): Promise<void> {
  const cluster = { DBClusterIdentifier: name, Engine: settings.Engine }
  await home.api(async (rds) => {
    await rds.createDBCluster({ StorageEncrypted: false, ...settings, ...cluster })
    for (const [i, DBInstanceClass] of classes.entries())
      await rds.createDBInstance({ ...cluster, DBInstanceIdentifier: `${name}-${i + 1}`, DBInstanceClass })
  })
  await untilAvailable(home, name)
}
