// e2e: if-time, alone
/** The short form of `auto-failover-postgres.test.ts` and `auto-failover-mysql.test.ts`. */
import { describe } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { POSTGRES } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { REGION_FAULTS } from '../../support/global/region-faults.ts'
import { WITNESS } from '../../support/global/witnessed-database.ts'
import { testTakeover, witnessedTests } from './auto-failover-suite.ts'

describe('a PostgreSQL global cluster with a witness', () => {
  const test = witnessedTests(POSTGRES)
  testTakeover(test, 'cannot send')
  test('neither fails back, nor needs the witness', (world) =>
    world.assertUndisturbed(() => REGION_FAULTS['is cut off'](world.regions, WITNESS)))
})

describe('a MySQL global cluster with a witness', { skip: (await mysqlProblem()) ?? false }, () =>
  testTakeover(witnessedTests(MYSQL), 'has its region process, agent and supervisors frozen'),
)
