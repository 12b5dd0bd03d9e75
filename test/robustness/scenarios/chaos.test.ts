// e2e: always
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { chaos } from '../faults/chaos.ts'
import { runScenario } from '../run.ts'
import { oneCluster } from '../topologies/one-cluster.ts'
import { transactions } from '../workloads/transactions/workload.ts'

runScenario('a PostgreSQL cluster', {
  skip: whyNoMount(),
  topology: () => oneCluster('postgres'),
  workloads: { transactions },
  faults: [chaos(30_000)],
})
