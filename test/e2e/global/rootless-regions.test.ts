// e2e: release, alone
/** Three regions run without root, and download etcd on first use. */

import { after, describe } from 'node:test'
import { regionFault } from '../../robustness/faults/regions.ts'
import { runScenario } from '../../robustness/run.ts'
import { WitnessedDatabase } from '../../robustness/topologies/witnessed-database.ts'
import { globalCommits } from '../../robustness/workloads/global-commits.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { POSTGRES } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import { describeRegionFaults } from '../dsql/region-faults.ts'

const found = await OrdinaryUser.find()
const skipMysql = (await mysqlProblem()) ?? false

describe('without root', { skip: typeof found === 'string' && found }, () => {
  const user = found as OrdinaryUser
  after(() => user[Symbol.dispose]())

  runScenario('a PostgreSQL global cluster with a witness', {
    topology: () => WitnessedDatabase.create(POSTGRES, user),
    workloads: { commits: globalCommits() },
    faults: [regionFault('primary', 'is frozen'), regionFault('primary', 'is cut off')],
  })

  runScenario('a MySQL global cluster with a witness', {
    skip: skipMysql,
    topology: () => WitnessedDatabase.create(MYSQL, user),
    workloads: { commits: globalCommits() },
    faults: [regionFault('primary', 'is frozen')],
  })

  describeRegionFaults('short', user)
})
