// e2e: release
import { describe } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { historyBudgetSuite } from './history-budget-suite.ts'

const skip = (await mysqlProblem()) ?? false

describe('the history budget of a MySQL cluster', { skip }, () => historyBudgetSuite('mysql'))
