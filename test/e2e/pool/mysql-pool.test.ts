// e2e: always
/** MySQL's sessions in a pool's process, in front of real servers. Long form: `[SEEDS [VERSION]]`. */
import { describe } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { mysqlPoolSuite } from './mysql/suite.ts'

const [seeds = '2', version] = process.argv.slice(2)

describe('a pool for MySQL', { skip: await mysqlProblem() }, () => mysqlPoolSuite(Number(seeds), version))
