// e2e: always
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { chaos } from '../faults/chaos.ts'
import { runScenario } from '../run.ts'
import { oneCluster } from '../topologies/one-cluster.ts'
import { transactions } from '../workloads/transactions/workload.ts'

runScenario('a MySQL cluster', {
  skip: whyNoMount() ?? (await mysqlProblem()),
  topology: () => oneCluster('mysql'),
  workloads: { transactions },
  faults: [chaos(60_000)],
})
