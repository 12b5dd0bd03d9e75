import { EngineError } from '../../interface/engine-error.ts'
import type { RefusedParameter } from '../../interface/parameter-definition.ts'
import { isOn } from './audit-parameters.ts'
import { characterSetOf, optionValue } from './character-set.ts'
import { PAIRS } from './connection-character-sets.ts'
import { fixedReason } from './fixed-variables.ts'

type Parameters = Readonly<Record<string, string>>

/** The safe values of switches that the parameter groups of 0.4.0 could change. */
const SAFE_VALUES = new Map([
  ['innodb_native_foreign_keys', true],
  ['enable_cascade_triggers', false],
])

/** Returns the values that an earlier release has stored, and that a parameter group no longer accepts. */
const withdrawnParameters = (parameters: Parameters): readonly RefusedParameter[] =>
  Object.entries(parameters)
    .filter(([name, value]) => SAFE_VALUES.get(name) === !isOn(value))
    .map(([name, value]) => ({ name, value, reason: fixedReason(name)! }))

/** Returns the character sets that contradict their collations. The two may come from different requests or groups. */
const contradictedParameters = (parameters: Parameters): readonly RefusedParameter[] =>
  PAIRS.flatMap(([name, other]) => {
    const [value, collation] = [parameters[name], parameters[other]]
    if (!value || !collation) return []
    const agrees = optionValue(name, value.toLowerCase()) === optionValue(name, characterSetOf(collation.toLowerCase()))
    return agrees ? [] : { name, value, reason: `${other} is ${collation}, which belongs to another character set` }
  })

/** Returns the parameters that the server is not given. */
export const omittedParameters = (parameters: Parameters): readonly RefusedParameter[] => [
  ...withdrawnParameters(parameters),
  ...contradictedParameters(parameters),
]

/** Whether the server itself has ended, as opposed to being killed. */
const isRefusal = (error: unknown): error is EngineError =>
  error instanceof EngineError && error.code === 'StartFailed' && /exited with status/.test(error.message)

/**
 * The parameters that a failed start may be due to: the one whose name or value is in the error, or else all.
 * @returns nothing when the error has another cause
 */
export function refusedParameters(error: unknown, parameters: Parameters): readonly RefusedParameter[] {
  if (!isRefusal(error)) return []
  const message = error.message.replaceAll('-', '_')
  const all = Object.entries(parameters).map(([name, value]) => ({ name, value, reason: error.message }))
  const named = all.filter(({ name }) => new RegExp(`\\b${name}\\b`).test(message))
  const quoted = all.filter(({ value }) => /[a-z]/i.test(value) && error.message.includes(`'${value}'`))
  return [named, quoted].find(({ length }) => length > 0) ?? all
}
