// e2e: release, alone
/** What operators run around a region. The first host has the active manager, the writers and the virtual address. */
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { prometheusProblem } from '../../support/region/prometheus.ts'
import { etcdOutage, powerLoss } from '../faults/hosts.ts'
import { runScenario } from '../run.ts'
import { ThreeHosts } from '../topologies/three-hosts.ts'
import { backups } from '../workloads/backups.ts'
import { commits } from '../workloads/commits.ts'
import { loadBalancers } from '../workloads/load-balancers.ts'
import { pausing } from '../workloads/pausing.ts'
import { prometheusAlerts } from '../workloads/prometheus.ts'

runScenario('three operated hosts', {
  skip: (await hostsProblem()) || (await prometheusProblem()),
  topology: ThreeHosts.create,
  workloads: { commits, prometheusAlerts, backups, pausing, loadBalancers },
  faults: [powerLoss('active manager'), etcdOutage],
})
