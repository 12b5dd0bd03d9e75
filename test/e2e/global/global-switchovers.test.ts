// e2e: release, alone
/**
 * Switches a global database over 20 times under load, kills its regions during further switchovers, and fails it over:
 *
 *   node [--test-name-pattern 'misses nothing'] test/e2e/global/global-switchovers.test.ts [--engine mysql] [--copies 1]
 */
import { parseArgs } from 'node:util'
import { POSTGRES } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { describeGlobalProof } from './global-proof.ts'

const { values } = parseArgs({ options: { engine: { type: 'string' }, copies: { type: 'string', default: '6' } } })
describeGlobalProof(values.engine === 'mysql' ? MYSQL : POSTGRES, Number(values.copies))
