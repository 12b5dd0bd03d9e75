/** `borealis failover`: promotes a reader to writer. */
import type { Home } from '../../host/home/home.ts'
import { waitForClusterStatus } from '../client/api-progress.ts'
import { withApi } from '../client/rds-api.ts'
import type { definition } from '../definitions/failover.ts'
import { parseName } from '../input/typed-values.ts'
import { print } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'

export async function run(home: Home, { values, positionals }: Input<typeof definition>): Promise<void> {
  const [name] = positionals
  const to = values.to === undefined ? undefined : parseName(values.to)
  await withApi(home, async (rds) => {
    await rds.failoverDBCluster({ DBClusterIdentifier: name, TargetDBInstanceIdentifier: to })
    if (values['no-wait']) return print(`cluster ${name} is failing over`)
    print(`${await waitForClusterStatus(home, rds, name, 'available')} is the writer of ${name} now`)
  })
}
