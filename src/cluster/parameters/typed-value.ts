/** Converts a parameter's value as people write it, `on` or `64MB`, to the form that parameter groups contain, `1` or `65536`. */
import type { ParameterDefinition } from '../../engine/interface/parameter-definition.ts'
import { inUnit } from '../../engine/parameters/parameter-unit.ts'

const BOOLEANS: Readonly<Record<string, string>> = { on: '1', true: '1', yes: '1', off: '0', false: '0', no: '0' }

/** @returns the text itself, without surrounding spaces, if it has no other form; it may be invalid */
export function toParameterValue(
  { dataType, allowedValues, unit = null }: Pick<ParameterDefinition, 'dataType' | 'allowedValues' | 'unit'>,
  typed: string,
): string {
  const text = typed.trim()
  if (dataType === 'integer' || dataType === 'float') return inUnit(text, unit)
  // Spaces may be part of a text such as a format.
  if (allowedValues === null) return typed
  const allowed = allowedValues.split(',')
  if (allowed.includes(text)) return text
  const named = dataType === 'boolean' ? BOOLEANS[text.toLowerCase()] : undefined
  return named ?? allowed.find((each) => each.toLowerCase() === text.toLowerCase()) ?? text
}
