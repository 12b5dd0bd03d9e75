// e2e: release, alone
/** Three regions run without root, and download etcd on first use. */
import { after, describe } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { POSTGRES } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import { describeRegionFaults } from '../dsql/region-faults.ts'
import { testTakeover, witnessedTests } from './auto-failover-suite.ts'

const found = await OrdinaryUser.find()
const skipMysql = (await mysqlProblem()) ?? false

describe('without root', { skip: typeof found === 'string' && found }, () => {
  const user = found as OrdinaryUser
  after(() => user[Symbol.dispose]())

  describe('a PostgreSQL global cluster with a witness', () => {
    const test = witnessedTests(POSTGRES, user)
    testTakeover(test, 'has its region process, agent and supervisors frozen')
    testTakeover(test, 'is cut off')
  })

  describe('a MySQL global cluster with a witness', { skip: skipMysql }, () =>
    testTakeover(witnessedTests(MYSQL, user), 'has its region process, agent and supervisors frozen'),
  )

  describeRegionFaults('short', user)
})
