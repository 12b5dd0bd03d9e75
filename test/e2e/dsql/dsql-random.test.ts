// e2e: always
/** Random DDL, DML and settings on two processors of DSQL. `BOREALIS_DSQL_STATEMENTS` chooses their number. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ALTER_TABLE_ACTIONS, DDL_STATEMENTS } from '../../../src/dsql/rules/dialect.ts'
import { DsqlEndpoints } from '../../support/dsql/dsql-endpoints.ts'
import { RandomRun } from './random/random-run.ts'

const STATEMENTS = Number(process.env.BOREALIS_DSQL_STATEMENTS ?? 1000)
const SEED = Number(process.env.BOREALIS_SEED ?? 1)
const PROGRESS_MS = 30_000

it(`${STATEMENTS} random statements of seed ${SEED} stop no server, and leave the same bytes on all`, async (t) => {
  await using endpoints = await DsqlEndpoints.start()
  const run = new RandomRun(endpoints, SEED)
  const progress = setInterval(() => console.log(`${run.summary.statements} statements have passed`), PROGRESS_MS)
  await run.run(STATEMENTS).finally(() => clearInterval(progress))
  const { outcomes, ddlKinds, comparedRows } = run.summary
  const missing = [...DDL_STATEMENTS, ...ALTER_TABLE_ACTIONS].filter((kind) => !ddlKinds.has(kind))
  t.diagnostic(`${comparedRows} rows compared; SQLSTATEs: ${JSON.stringify(outcomes)}; never succeeded: ${missing}`)
  assert.ok((outcomes['00000'] ?? 0) > STATEMENTS / 3, 'most statements fail')
  assert.ok(comparedRows > STATEMENTS / 10, 'the tables stay empty')
})
