/** The settings that change how the server reads constants. It replans by itself after changes of `search_path` and the role. Pure. */

export const PARSER_PARAMETERS = [
  'client_encoding',
  'standard_conforming_strings',
  'DateStyle',
  'IntervalStyle',
  'TimeZone',
]
export const PARSER_SETTINGS = [
  'array_nulls',
  'lc_monetary',
  'timezone_abbreviations',
  'transform_null_equals',
  'xmloption',
]
const REPORTED_NAMES = new Set(PARSER_PARAMETERS.map((name) => name.toLowerCase()))

/** The settings with which the server reads literals. */
export interface ParserSettings {
  /** undefined stands for the default. */
  readonly values: ReadonlyMap<string, string | undefined>
  /** Equal for equal values. */
  readonly key: string
  readonly searchPath: string | undefined
}

/** The span after which the pool knows a changed setting: the server reports some after each batch, and others never. */
export type ParserDoubt = 'batch' | 'transaction'

/** @returns undefined if the setting does not affect literals */
export function doubtAfterSet(name: string): ParserDoubt | undefined {
  if (name === 'search_path' || PARSER_SETTINGS.includes(name)) return 'transaction'
  return REPORTED_NAMES.has(name) ? 'batch' : undefined
}
