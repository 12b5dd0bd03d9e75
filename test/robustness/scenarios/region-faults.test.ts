// e2e: release, alone
/** Three losses and three partitions of each of three regions. Writes continue within the lease plus 15 s. */
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { POSTGRES } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { EVERY_REGION_FAULT } from '../faults/regions.ts'
import { runScenario } from '../run.ts'
import { WitnessedDatabase } from '../topologies/witnessed-database.ts'
import { globalCommits } from '../workloads/global-commits.ts'

for (const engine of [POSTGRES, MYSQL])
  runScenario(`${engine.name} with a witness`, {
    skip: whyNoMount() ?? (engine === MYSQL && (await mysqlProblem())),
    topology: () => WitnessedDatabase.create(engine),
    workloads: { commits: globalCommits(15_000) },
    faults: EVERY_REGION_FAULT,
  })
