import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EngineError } from '../../interface/engine-error.ts'
import { masterNameProblem } from '../sql/role-names.ts'
import { ensureMaster } from './roles.ts'

/** The statements that create a master user with this name on a new engine. */
async function statementsFor(name: string): Promise<string[]> {
  const statements: string[] = []
  await ensureMaster(
    async (statement) => {
      statements.push(statement)
      return []
    },
    { name, password: 'correct-horse' },
  )
  return statements
}

describe('the master user of a new cluster', () => {
  for (const name of ['postgres', 'Boss', 'app_1', 'x'.repeat(63), 'administrator', 'users'])
    it(`may be ${name}`, async () => {
      assert.equal(masterNameProblem(name), undefined)
      // The engine must accept all names that the API accepts.
      assert((await statementsFor(name)).some((each) => each.startsWith(`CREATE ROLE "${name.toLowerCase()}" LOGIN`)))
    })

  for (const name of [
    'rdsfoo',
    'RDS_x',
    'rdsadmin',
    'rds_superuser',
    'rdsrepladmin',
    'pg_x',
    'admin',
    'public',
    'none',
  ])
    it(`must not be ${name}, which is reserved`, () => assert.match(masterNameProblem(name) ?? '', /reserved word/))

  for (const name of ['user', 'SELECT', 'table', 'current_user', 'system_user'])
    it(`must not be ${name}, which is a word of SQL`, () =>
      assert.match(masterNameProblem(name) ?? '', /reserved word/))

  for (const name of ['', '1a', '_a', 'a-b', 'a b', 'a"b', 'ä', 'x'.repeat(64)])
    it(`must not be ${JSON.stringify(name)}`, () => assert.match(masterNameProblem(name) ?? '', /begin with a letter/))
})

describe('the master user of an existing cluster', () => {
  for (const name of ['rdsfoo', 'select'])
    it(`may have a name that is refused for new clusters, such as ${name}`, async () => {
      assert((await statementsFor(name)).some((each) => each.startsWith(`CREATE ROLE "${name}" LOGIN`)))
    })

  for (const name of ['rdsadmin', 'RdsReplAdmin', 'rds_superuser', 'pg_monitor', 'public', 'a"b'])
    it(`must not have the name ${name}`, () =>
      assert.rejects(statementsFor(name), (error) => error instanceof EngineError && error.code === 'BadParameter'))
})
