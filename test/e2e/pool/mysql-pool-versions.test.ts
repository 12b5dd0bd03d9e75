// e2e: if-time
/** The tests of `mysql-pool.test.ts` on conda-forge's servers, with more random sessions. */
import { describe } from 'node:test'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { mysqlPoolSuite } from './mysql/suite.ts'

const skip = findCondaClient() === undefined && 'micromamba is not installed'

for (const version of ['8.0', '8.4'])
  describe(`a pool for MySQL ${version}`, { skip }, () => mysqlPoolSuite(10, version))
