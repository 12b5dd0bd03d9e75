import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { ParameterDefinition } from '../../engine/interface/parameter-definition.ts'
import { toParameterValue } from './typed-value.ts'

it('values of parameters can be written in other common forms', () => {
  const boolean = { dataType: 'boolean', allowedValues: '0,1' } as const
  const memory = { dataType: 'integer', allowedValues: '64-2147483647', unit: 'kB' } as const
  const pages = { ...memory, unit: '8kB' } as const
  const seconds = { ...memory, unit: 's' } as const
  const choice = { dataType: 'string', allowedValues: 'none,ddl,all' } as const
  const text = { dataType: 'string', allowedValues: null } as const
  const cases: [Pick<ParameterDefinition, 'dataType' | 'allowedValues' | 'unit'>, string, string][] = [
    [boolean, 'on', '1'],
    [boolean, ' False ', '0'],
    [boolean, '1', '1'],
    [boolean, 'maybe', 'maybe'],
    [memory, '64MB', '65536'],
    [memory, '64 mb', '65536'],
    [memory, ' 4096 ', '4096'],
    [memory, '{DBInstanceClassMemory/32768}', '{DBInstanceClassMemory/32768}'],
    [memory, '5min', '5min'],
    [pages, '1GB', '131072'],
    [seconds, '5min', '300'],
    [choice, 'DDL', 'ddl'],
    [choice, 'some', 'some'],
    [{ ...choice, dataType: 'list' }, 'ddl, all', 'ddl, all'],
    [text, ' %m ', ' %m '],
  ]
  for (const [definition, typed, value] of cases) assert.equal(toParameterValue(definition, typed), value, typed)
})
