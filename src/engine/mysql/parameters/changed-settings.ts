import { literal } from '../sql/quoting.ts'
import { optionsFor, traitsOf } from '../versions/series-traits.ts'
import { CHARACTER_SET } from './character-set.ts'
import { hasOption, PAIRS } from './connection-character-sets.ts'
import { READER_SETTINGS, type SettingsOptions, serverSettings } from './settings.ts'

type Parameters = Readonly<Record<string, string>>

const effective = (parameters: Parameters, options: SettingsOptions): ReadonlyMap<string, string> =>
  new Map([
    ...serverSettings(options, parameters).map(({ name, value }) => [name, value] as const),
    ...Object.entries(parameters),
    ...Object.entries(options.isReader ? optionsFor(options.traits ?? traitsOf('8.0'), READER_SETTINGS) : {}),
  ])

/** The character sets of connections follow the server's. `DEFAULT` would be the one that the server has started with. */
const defaultOf = (name: string): string => (hasOption(name) ? 'DEFAULT' : `@@GLOBAL.${CHARACTER_SET}`)

const valueText = (name: string, value: string | undefined): string =>
  value === undefined ? defaultOf(name) : /^-?\d+(?:\.\d+)?$/.test(value) ? value : literal(value)

/** Statements that change a running server as its next start would. */
export function changedSettings(before: Parameters, after: Parameters, options: SettingsOptions): readonly string[] {
  const [old, wanted] = [effective(before, options), effective(after, options)]
  const decisive = (name: string): string => {
    const [characterSet = name, collation = name] = PAIRS.find((pair) => pair.some((each) => each === name)) ?? []
    return wanted.has(collation) ? collation : characterSet
  }
  const changed = [...old.keys(), ...wanted.keys()].filter((name) => old.get(name) !== wanted.get(name)).map(decisive)
  return [...new Set(changed)].map((name) => `SET GLOBAL ${name} = ${valueText(name, wanted.get(name))}`)
}
