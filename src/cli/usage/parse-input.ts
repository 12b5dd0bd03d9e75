/** Parses the arguments after a command's name by its definition. Every error is a `UsageError`. */
import { type ParseArgsOptionsConfig, parseArgs } from 'node:util'
import { messageOf, UsageError } from '../../system/user-error.ts'
import { type CommandDefinition, type ParsedInput, shownOptions } from './definition.ts'
import { closestNames, suggestionText } from './suggestion.ts'

export const isHelpOption = (word: string | undefined): boolean => word === '--help' || word === '-h'

/**
 * Separates the arguments of a command from those for another program. The command's own options may be anywhere.
 * A `--` before the first argument for the program is dropped, and everything after it is passed on.
 * @returns the command's own, and those that it passes on
 */
export function splitArguments(definition: CommandDefinition, args: readonly string[]): [string[], string[]] {
  if (definition.passesOn === undefined) return [[...args], []]
  const options = Object.keys(definition.options ?? {}).map((name) => `--${name}`)
  const own: string[] = []
  const passedOn: string[] = []
  let missing = definition.arguments?.length ?? 0
  for (let i = 0; i < args.length; i++) {
    const word = args[i]!
    if (word === '--' && missing === 0 && passedOn.length === 0) return [own, args.slice(i + 1)]
    const isSwitch = definition.options?.[word.slice(2)]?.value === undefined
    // With an equals sign, a value may begin with a dash.
    if (options.includes(word)) own.push(isSwitch ? word : `${word}=${args[++i] ?? ''}`)
    else if (options.some((option) => word.startsWith(`${option}=`))) own.push(word)
    else if (definition.arguments === undefined) {
      // The first other word names the program, so the command's options end there.
      if (!word.startsWith('-')) return [own, args.slice(i)]
      own.push(word)
    } else if (missing === 0) passedOn.push(word)
    else {
      own.push(word)
      if (!word.startsWith('-')) missing--
    }
  }
  return [own, passedOn]
}

export function asksForHelp(definition: CommandDefinition, args: readonly string[]): boolean {
  const [own] = splitArguments(definition, args)
  return own.slice(0, own.includes('--') ? own.indexOf('--') : undefined).some(isHelpOption)
}

function parserOptions({ options = {} }: CommandDefinition): ParseArgsOptionsConfig {
  const entries = Object.entries(options).map(([name, option]) => {
    if (option.value === undefined) return [name, { type: 'boolean', default: false }]
    if (option.isRepeatable) return [name, { type: 'string', multiple: true, default: [] }]
    return [name, { type: 'string', ...(option.default !== undefined && { default: option.default }) }]
  })
  return Object.fromEntries(entries)
}

/** @throws UsageError for the first option that the command does not have, or whose value is missing */
function checkOptions(path: string, definition: CommandDefinition, args: string[]): void {
  const { options = {}, passesOn } = definition
  for (const token of parseArgs({ args, options: parserOptions(definition), strict: false, tokens: true }).tokens) {
    if (token.kind !== 'option') continue
    const [typed = ''] = (args[token.index] ?? '').split('=', 1)
    const option = Object.hasOwn(options, token.name) && typed.startsWith('--') ? options[token.name] : undefined
    if (option === undefined) {
      if (passesOn !== undefined && definition.arguments !== undefined)
        throw new UsageError(`${path}: ${definition.arguments[0]?.name} is missing before ${typed}`)
      const names = closestNames(typed.replace(/^-+/, ''), [...shownOptions(definition).map(([name]) => name), 'help'])
      throw new UsageError(`${path}: unknown option ${typed}${suggestionText(names.map((name) => `--${name}`))}`)
    }
    const isNextOption = !token.inlineValue && token.value?.startsWith('--')
    const isEmpty = token.value === undefined || (token.value === '' && passesOn !== undefined)
    if (option.value !== undefined && (isEmpty || isNextOption))
      throw new UsageError(`${path}: the ${option.value === 'TIME' ? 'time' : 'value'} after ${typed} is missing`)
  }
}

/** @param path the command's name, `cluster create` @throws UsageError */
export function parseInput(path: string, definition: CommandDefinition, given: readonly string[]): ParsedInput {
  const [args, passedOn] = splitArguments(definition, given)
  checkOptions(path, definition, args)
  let parsed: Omit<ParsedInput, 'passedOn'>
  try {
    parsed = parseArgs({ args, options: parserOptions(definition), allowPositionals: true }) as typeof parsed
  } catch (cause) {
    throw new UsageError(`${path}: ${messageOf(cause).replace(/\.( .*)?$/, '')}`, { cause })
  }
  const { values, positionals } = parsed
  const expected = definition.arguments ?? []
  const missing = expected[positionals.length]
  if (missing !== undefined && !missing.isOptional) throw new UsageError(`${missing.name} is missing`)
  const surplus = positionals[expected.length]
  if (surplus !== undefined) throw new UsageError(`unexpected argument ${surplus}`)
  for (const [name, { isRequired, value, text }] of Object.entries(definition.options ?? {}))
    if (isRequired && values[name] === undefined)
      throw new UsageError(`${path}: --${name} ${value} is missing: ${text.replaceAll('`', '')}`)
  const named = positionals.map((word, i) => (expected[i]?.keepsCase ? word.trim() : word.trim().toLowerCase()))
  return { values, positionals: named, passedOn }
}
