// e2e: release, alone
/** Three losses and three partitions of each of three regions, under a ledger load. */
import { describe } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { testAllFaults } from './auto-failover-suite.ts'

describe('a MySQL global cluster with a witness', { skip: (await mysqlProblem()) ?? false }, () => testAllFaults(MYSQL))
