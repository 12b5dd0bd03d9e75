/**
 * Counts the values of a document without building them. The resource of a request is in its body, so some of the body is parsed
 * before the caller is authorized; a parsed value takes up to a hundred times the memory of its text.
 */
import { malformed } from '../errors/api-error.ts'

/** The values that the region parses for one request. `GetMetricData` with its 500 queries has about 10,000. */
export const VALUES_MAX = 50_000

export function checkValueCount(values: number, valuesMax = VALUES_MAX): void {
  if (values > valuesMax) throw malformed(`A request can have at most ${valuesMax} values.`)
}

const QUOTE = 0x22
const COMMA = 0x2c
const OPEN_ARRAY = 0x5b
const BACKSLASH = 0x5c
const CLOSE_ARRAY = 0x5d
const OPEN_OBJECT = 0x7b
const CLOSE_OBJECT = 0x7d
/** All white space of JSON is at or below this code. */
const SPACE = 0x20

export interface JsonOutline {
  /** The number of scalars, arrays and objects. */
  readonly values: number
  /** The document with every array emptied. */
  readonly text: string
}

/** @returns the position of the quote that ends the string */
function endOfString(json: string, start: number): number {
  let at = start + 1
  while (at < json.length && json.charCodeAt(at) !== QUOTE) at += json.charCodeAt(at) === BACKSLASH ? 2 : 1
  return at
}

/** Leaves the check of the syntax to the parser. @throws ApiError if there are too many values outside of arrays */
export function outlineJson(json: string): JsonOutline {
  const kept: string[] = []
  let keptFrom = 0
  let arrayDepth = 0
  let values = 1
  let outlineValues = 1
  let hasOpened = false
  for (let at = 0; at < json.length; at++) {
    const char = json.charCodeAt(at)
    if (char <= SPACE) continue
    if (char === COMMA || (hasOpened && char !== CLOSE_ARRAY && char !== CLOSE_OBJECT)) {
      values++
      if (arrayDepth === 0) checkValueCount(++outlineValues)
    }
    hasOpened = char === OPEN_ARRAY || char === OPEN_OBJECT
    if (char === QUOTE) at = endOfString(json, at)
    // Arrays without commas between them are invalid, but would be kept without being counted.
    else if (char === OPEN_ARRAY && arrayDepth++ === 0) checkValueCount(kept.push(json.slice(keptFrom, at + 1)))
    else if (char === CLOSE_ARRAY && arrayDepth > 0 && --arrayDepth === 0) keptFrom = at
  }
  if (arrayDepth === 0) kept.push(json.slice(keptFrom))
  return { values, text: kept.join('') }
}

/** Major types of RFC 8949, section 3.1. */
const [BYTE_STRING, TEXT_STRING, ARRAY, MAP] = [2, 3, 4, 5]
/** Additional information from 24 to 27: the argument is in the next 1, 2, 4 or 8 bytes. */
const [FIRST_LONG_ARGUMENT, LAST_LONG_ARGUMENT] = [24, 27]

/** Counts data items, including the keys of maps, or the items that containers declare if those are more. */
export function countCborValues(bytes: Uint8Array): number {
  let values = 0
  let declared = 0
  for (let at = 0; at < bytes.length; values++) {
    const head = bytes[at++] ?? 0
    const [type, information] = [head >> 5, head & 0x1f]
    let argument = information < FIRST_LONG_ARGUMENT ? information : 0
    if (information >= FIRST_LONG_ARGUMENT && information <= LAST_LONG_ARGUMENT)
      for (let left = 1 << (information - FIRST_LONG_ARGUMENT); left > 0; left--)
        argument = argument * 256 + (bytes[at++] ?? 0)
    if (type === BYTE_STRING || type === TEXT_STRING) at += argument
    else if (type === ARRAY || type === MAP) declared += argument
  }
  return Math.max(values, declared)
}
