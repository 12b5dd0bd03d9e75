/**
 * Strict reading of JSON that other processes or users write: settings files, commands on a control socket, records. Each
 * function takes a value and its path, which names the value in messages, such as `settings.port`.
 */

import { SystemError } from '../system-error.ts'
import { invalidJsonText } from './json-error.ts'

/** @throws SystemError `InvalidField` with the position, but without the parser's message, which quotes the text: it may contain secrets */
export function parseJson(text: string, what: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new SystemError('InvalidField', `${what} ${invalidJsonText(text)}`)
  }
}

/** @param expected as in "a number from 1 to 10" */
export function invalidField(path: string, expected: string): never {
  throw new SystemError('InvalidField', `${path} must be ${expected}`)
}

/** An object with exactly these fields; those in `optional` may be missing. */
export function fields<K extends string, O extends string = never>(
  value: unknown,
  path: string,
  names: readonly K[],
  optional: readonly O[] = [],
): Record<K, unknown> & Partial<Record<O, unknown>> {
  const object = record(value, path)
  for (const name of names)
    if (!Object.hasOwn(object, name)) throw new SystemError('InvalidField', `${path}.${name} is missing`)
  const known: readonly string[] = [...names, ...optional]
  for (const name of Object.keys(object))
    if (!known.includes(name)) throw new SystemError('InvalidField', `${path}.${name} is not a known field`)
  return object as Record<K, unknown> & Partial<Record<O, unknown>>
}

/** An object with any fields. */
export function record(value: unknown, path: string): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) invalidField(path, 'an object')
  return value as Record<string, unknown>
}

export function list<T>(value: unknown, path: string, item: (value: unknown, path: string) => T): T[] {
  if (!Array.isArray(value)) invalidField(path, 'a list')
  return value.map((each, index) => item(each, `${path}[${index}]`))
}

export function integer(value: unknown, path: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  if (!Number.isSafeInteger(value) || (value as number) < min || (value as number) > max)
    invalidField(path, `an integer from ${min} to ${max}`)
  return value as number
}

/** A string that is not empty. */
export function text(value: unknown, path: string): string {
  if (typeof value !== 'string' || value === '') invalidField(path, 'a non-empty string')
  return value
}

export function flag(value: unknown, path: string): boolean {
  if (typeof value !== 'boolean') invalidField(path, 'true or false')
  return value
}

export function oneOf<T extends string>(value: unknown, path: string, known: readonly T[]): T {
  if (!known.includes(value as T)) invalidField(path, `one of ${known.join(', ')}`)
  return value as T
}
