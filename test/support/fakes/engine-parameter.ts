/** A parameter as reported by an engine. */
import type { EngineParameter } from '../../../src/engine/postgres/parameters/engine-parameter.ts'

export const engineParameter = (name: string, rest: Partial<EngineParameter>): EngineParameter => ({
  name,
  description: `About ${name}.`,
  type: 'integer',
  unit: null,
  context: 'user',
  least: null,
  most: null,
  choices: null,
  defaultValue: null,
  ...rest,
})
