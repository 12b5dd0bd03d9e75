// e2e: release, alone
/** Three losses and three partitions of each of three regions, under a ledger load. */
import { describe } from 'node:test'
import { POSTGRES } from '../../support/global/global-database.ts'
import { testAllFaults } from './auto-failover-suite.ts'

describe('a PostgreSQL global cluster with a witness', () => testAllFaults(POSTGRES))
