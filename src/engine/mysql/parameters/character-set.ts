/** The server's default character set. conda-forge's builds have utf8mb3, unlike Aurora and other builds. */
type Parameters = Readonly<Record<string, string>>

/** Two views of one variable: setting either also changes the other. */
export const [CHARACTER_SET, COLLATION] = ['character_set_server', 'collation_server'] as const

export const DEFAULT_CHARACTER_SET = 'utf8mb4'

export const characterSetOf = (collation: string): string => collation.split('_')[0]!

/** Adds the character set if it is missing. The server starts only with the one that its collation is named after. */
export const withCharacterSet = (parameters: Parameters): Parameters => ({
  [CHARACTER_SET]: characterSetOf(parameters[COLLATION] ?? '') || DEFAULT_CHARACTER_SET,
  ...parameters,
})

/** 9.7 rejects `utf8` in an option, although all series take it as a name of `utf8mb3` in SQL. */
export const optionValue = (name: string, value: string): string =>
  /^(?:character_set|collation)_/.test(name) ? value.replace(/^utf8(?=_|$)/i, 'utf8mb3') : value
