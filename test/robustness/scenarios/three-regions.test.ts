// e2e: always, alone
/** The short form of `region-faults.test.ts`. The old primary's own clients reach it until its lease ends. */
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { POSTGRES } from '../../support/global/global-database.ts'
import { regionFault } from '../faults/regions.ts'
import { runScenario } from '../run.ts'
import { WitnessedDatabase } from '../topologies/witnessed-database.ts'
import { globalCommits } from '../workloads/global-commits.ts'

runScenario('a global cluster with a witness', {
  skip: whyNoMount(),
  topology: () => WitnessedDatabase.create(POSTGRES),
  workloads: { commits: globalCommits() },
  faults: [regionFault('primary', 'cannot send')],
})
