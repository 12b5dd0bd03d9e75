// e2e: release, alone

import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { etcdOutage, partition, suspension } from '../faults/hosts.ts'
import { runScenario } from '../run.ts'
import { ThreeHosts } from '../topologies/three-hosts.ts'
import { commits, promotionInPlace } from '../workloads/commits.ts'

for (const engine of ['postgres', 'mysql'])
  runScenario(`three hosts with ${engine}`, {
    skip: (await hostsProblem()) || (engine === 'mysql' && (await mysqlProblem())),
    topology: () => ThreeHosts.create(engine),
    workloads: { commits, promotionInPlace },
    faults: [
      partition('is cut off'),
      partition('can only send'),
      partition('can only receive'),
      suspension,
      etcdOutage,
    ],
  })
