// e2e: if-time, alone
/** After a failover, the cluster neither fails back, nor needs the witness. */
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { regionFault } from '../faults/regions.ts'
import { runScenario } from '../run.ts'
import { WitnessedDatabase } from '../topologies/witnessed-database.ts'
import { globalCommits } from '../workloads/global-commits.ts'

runScenario('a MySQL global cluster with a witness', {
  skip: whyNoMount() ?? (await mysqlProblem()),
  topology: () => WitnessedDatabase.create(MYSQL),
  workloads: { commits: globalCommits() },
  faults: [regionFault('primary', 'is frozen'), regionFault('witness', 'is cut off')],
})
