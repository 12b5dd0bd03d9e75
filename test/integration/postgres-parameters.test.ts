import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { valueProblem } from '../../src/cluster/parameters/parameter-values.ts'
import { parameterDefinitions } from '../../src/engine/postgres/parameter-groups/parameter-definitions.ts'
import { engineParameter as parameter } from '../support/fakes/engine-parameter.ts'

const definitions = parameterDefinitions(
  17,
  [
    parameter('work_mem', { unit: 'kB', least: '64', most: '2147483647', defaultValue: '4096' }),
    parameter('max_connections', { context: 'postmaster', least: '1', most: '262143', defaultValue: '100' }),
    parameter('checkpoint_timeout', { unit: 's', context: 'sighup', least: '30', most: '86400', defaultValue: '300' }),
    parameter('fsync', { type: 'bool', context: 'sighup', defaultValue: 'on' }),
    parameter('block_size', { context: 'internal', defaultValue: '8192' }),
    parameter('DateStyle', { type: 'string', defaultValue: 'ISO, MDY' }),
    parameter('log_statement', { type: 'enum', choices: ['none', 'ddl', 'mod', 'all'], defaultValue: 'none' }),
    parameter('wal_level', { type: 'enum', context: 'postmaster', choices: ['minimal', 'replica', 'logical'] }),
    parameter('shared_preload_libraries', { type: 'string', context: 'postmaster', defaultValue: '' }),
    parameter('output_plugin_libraries', { type: 'string', defaultValue: 'pgoutput, test_decoding' }),
    parameter('path_of_a_later_release', { type: 'string', defaultValue: '' }),
    parameter('jit_provider', { type: 'string', context: 'postmaster', defaultValue: 'llvmjit' }),
    parameter('dynamic_shared_memory_type', {
      type: 'enum',
      context: 'postmaster',
      choices: ['posix', 'sysv', 'mmap'],
    }),
    parameter('superuser_reserved_connections', { context: 'postmaster', least: '0', most: '262143' }),
    parameter('random_page_cost', { type: 'real', least: '0', most: '1.79769e+308', defaultValue: '4' }),
  ],
  ['auto_explain', 'pg_stat_statements'],
)
const definition = (name: string) => definitions.get(name) ?? assert.fail(`${name} is not defined`)

describe('PostgreSQL parameter definitions', () => {
  it('show the defaults of instances, in the unit of the parameter', () => {
    assert.deepEqual(
      [definition('checkpoint_timeout').defaultValue, definition('checkpoint_timeout').source],
      ['60', 'system'],
    )
    assert.deepEqual([definition('work_mem').defaultValue, definition('work_mem').source], ['4096', 'engine-default'])
    assert.match(definition('max_connections').defaultValue ?? '', /DBInstanceClassMemory\/9531392/)
  })
  it('specify whether a change needs a reboot', () => {
    assert.equal(definition('max_connections').applyType, 'static')
    assert.equal(definition('work_mem').applyType, 'dynamic')
  })
  it('have lower-case names', () => assert.equal(definition('datestyle').dataType, 'string'))
  it('allow only installed libraries, and only choices that the engine accepts', () => {
    const { dataType, allowedValues } = definition('shared_preload_libraries')
    assert.deepEqual([dataType, allowedValues], ['list', 'auto_explain,pg_stat_statements'])
    assert.equal(definition('jit_provider').allowedValues, 'llvmjit')
    assert.equal(definition('dynamic_shared_memory_type').allowedValues, 'posix,sysv')
  })
  it('include the parameters that only Aurora has', () => assert.equal(definition('rds.force_ssl').defaultValue, '1'))
})

describe('values of PostgreSQL parameters', () => {
  for (const [name, value] of [
    ['work_mem', '64'],
    ['work_mem', '{DBInstanceClassMemory/4096}'],
    ['random_page_cost', '1.1'],
    ['rds.force_ssl', '0'],
    ['log_statement', 'ddl'],
    ['datestyle', 'ISO, DMY'],
    ['shared_preload_libraries', 'pg_stat_statements, auto_explain'],
    ['shared_preload_libraries', ''],
  ] as const) {
    it(`${name} can be ${value}`, () => assert.equal(valueProblem(definition(name), value), undefined))
  }
  for (const [name, value, why] of [
    ['work_mem', '63', /allowed are 64-2147483647/],
    ['work_mem', '4MB', /number of type integer/],
    ['work_mem', '1.5', /number of type integer/],
    ['work_mem', '{nothing}', /not a valid formula/],
    ['log_statement', 'some', /none,ddl,mod,all/],
    ['rds.logical_replication', 'on', /0,1/],
    ['fsync', '0', /acknowledged before they are durable/],
    ['block_size', '4096', /fixed/],
    ['wal_level', 'logical', /rds\.logical_replication/],
    ['datestyle', 'ISO\nfsync=off', /line breaks/],
    ['shared_preload_libraries', 'nosuch', /allowed are auto_explain,pg_stat_statements/],
    ['shared_preload_libraries', 'auto_explain,/tmp/evil.so', /allowed are auto_explain/],
    ['shared_preload_libraries', 'pg_prewarm', /allowed are auto_explain/],
    ['output_plugin_libraries', 'pgoutput,/tmp/evil.so', /allowed are pgoutput/],
    ['path_of_a_later_release', '/tmp', /not supported/],
    ['jit_provider', '/tmp/evil', /allowed are llvmjit/],
    ['dynamic_shared_memory_type', 'mmap', /allowed are posix,sysv/],
    ['superuser_reserved_connections', '0', /allowed are 3-262143/],
  ] as const) {
    it(`${name} cannot be ${value.replace('\n', ' ')}`, () =>
      assert.match(valueProblem(definition(name), value) ?? '', why))
  }
})
