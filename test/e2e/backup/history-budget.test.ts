// e2e: release
import { describe } from 'node:test'
import { historyBudgetSuite } from './history-budget-suite.ts'

describe('the history budget of a PostgreSQL cluster', () => historyBudgetSuite('postgres'))
