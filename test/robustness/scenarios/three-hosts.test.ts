// e2e: always, alone
/** The first host has the writer and the active manager. The writer that is cut off afterwards was promoted in place. */

import { someOf } from '../../support/harness/cases.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { partition, powerLoss } from '../faults/hosts.ts'
import { runScenario } from '../run.ts'
import { ThreeHosts } from '../topologies/three-hosts.ts'
import { commits, promotionInPlace } from '../workloads/commits.ts'

runScenario('three hosts', {
  skip: await hostsProblem(),
  topology: ThreeHosts.create,
  workloads: { commits, promotionInPlace },
  faults: someOf([powerLoss('writer'), partition('is cut off')], 1),
})
