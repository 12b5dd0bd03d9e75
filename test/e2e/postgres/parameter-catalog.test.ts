// e2e: always
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { effectiveParameters, valueProblem } from '../../../src/cluster/parameters/parameter-values.ts'
import { parameterDefinitions } from '../../../src/engine/postgres/parameter-groups/parameter-definitions.ts'
import { NOT_REVIEWED } from '../../../src/engine/postgres/parameters/library-parameters.ts'
import { engineParameters } from '../../../src/engine/postgres/parameters/parameter-catalog.ts'
import type { Parameters } from '../../../src/engine/postgres/parameters/parameters.ts'
import { installedPreloadLibraries } from '../../../src/engine/postgres/parameters/preload-libraries.ts'
import { checkValues } from '../../../src/engine/postgres/parameters/value-check.ts'
import { availableVersions } from '../../../src/engine/postgres/versions/versions.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { INSTALLABLE_MAJORS, installed } from '../../support/engines/postgres-instance.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'

describe('parameters that the engine reports', async () => {
  const definitions = parameterDefinitions(
    17,
    await engineParameters(await installed('17')),
    installedPreloadLibraries((await installed('17')).libraries),
  )
  const definition = (name: string) => definitions.get(name) ?? assert.fail(`${name} is not defined`)

  it('are complete, with types and ranges', () => {
    assert.ok(definitions.size > 370, `${definitions.size}`)
    assert.equal(definition('shared_buffers').allowedValues, '16-1073741823')
    assert.equal(definition('shared_buffers').applyType, 'static')
    assert.equal(definition('log_statement').allowedValues, 'none,ddl,mod,all')
    assert.match(definition('datestyle').description, /display format/)
  })

  it('are checked by the engine', async () => {
    const check = async (version: string, parameters: Parameters) => {
      const { name, reason } = (await checkValues(await installed(version), parameters)) ?? {}
      return [name, reason]
    }
    for (const version of INSTALLABLE_MAJORS.map(String)) {
      assert.deepEqual(await check(version, { work_mem: '64', timezone: 'Europe/Berlin', lc_time: 'C' }), [
        undefined,
        undefined,
      ])
      const zone = await check(version, { work_mem: '64', timezone: 'Nowhere' })
      assert.deepEqual(zone, ['timezone', 'invalid value for parameter "TimeZone": "Nowhere"'])
      const stack = await check(version, { max_stack_depth: '2000000000' })
      assert.match(`${stack}`, /^max_stack_depth,.*must not exceed/)
    }
  })

  it('include those of loadable libraries', () => {
    assert.equal(
      definition('shared_preload_libraries').allowedValues,
      'auto_explain,passwordcheck,pg_prewarm,pg_stat_statements',
    )
    assert.equal(definition('auto_explain.log_min_duration').allowedValues, '-1-2147483647')
    assert.equal(definition('pg_stat_statements.max').applyType, 'static')
  })

  it('include those of libraries that are not installed', async () => {
    const values = { 'pgaudit.log': 'ddl, role', 'cron.database_name': 'postgres', 'pgaudit.log_level': 'notice' }
    for (const [name, value] of Object.entries(values))
      assert.equal(valueProblem(definition(name), value), undefined, name)
    assert.match(valueProblem(definition('pgaudit.log_level'), 'loud') ?? '', /^allowed are debug5,/)
    assert.equal(await checkValues(await installed('17'), values), undefined)
  })

  for (const version of TESTS_ALL ? availableVersions().map(({ name }) => name) : ['17.12'])
    it(`are all in the list of what libraries and texts may contain, in ${version}`, async (t) => {
      const binaries = await installed(version).catch((error: unknown) => {
        t.skip(installProblem(error))
      })
      if (binaries === undefined) return
      const all = parameterDefinitions(binaries.version.major, await engineParameters(binaries))
      assert.deepEqual(
        [...all.values()].filter(({ fixed }) => fixed === NOT_REVIEWED).map(({ name }) => name),
        [],
      )
    })

  it('have valid defaults', () => {
    const refused = [...definitions.values()].flatMap(({ name, defaultValue, fixed, ...rest }) => {
      // Some defaults mean "use the setting of the system" and are not valid as explicit values.
      if (fixed !== null || defaultValue === null || definition(name).dataType === 'string') return []
      const problem = valueProblem({ name, defaultValue, fixed, ...rest }, defaultValue)
      return problem === undefined ? [] : [`${name} = ${defaultValue}: ${problem}`]
    })
    assert.deepEqual(refused, [])
  })

  it('are only applied if they were set or are required', () => {
    const capacity = {
      DBInstanceClassMemory: 2 ** 30,
      DBInstanceVCPU: 2,
      EndPointPort: 5432,
      largestMemory: 2 ** 30,
      largestVcpus: 2,
    }
    const parameters = effectiveParameters(definitions, new Map([['work_mem', '8192']]), capacity)
    assert.deepEqual(parameters, {
      work_mem: '8192',
      max_connections: '112',
      max_parallel_workers: '8',
      max_worker_processes: '8',
    })
  })
})
