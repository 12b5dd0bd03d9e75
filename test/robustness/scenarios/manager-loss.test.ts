// e2e: if-time, alone

import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { powerLoss, resignation } from '../faults/hosts.ts'
import { runScenario } from '../run.ts'
import { ThreeHosts } from '../topologies/three-hosts.ts'
import { awsServices } from '../workloads/aws-services.ts'
import { commits } from '../workloads/commits.ts'
import { insights } from '../workloads/insights.ts'
import { monitoringHistory } from '../workloads/monitoring-history.ts'
import { notifications } from '../workloads/notifications.ts'

runScenario('the services of three hosts', {
  skip: (await hostsProblem()) || (await mysqlProblem()),
  topology: ThreeHosts.create,
  workloads: { commits, notifications, insights, awsServices, monitoringHistory },
  faults: [powerLoss('active manager'), resignation],
})
