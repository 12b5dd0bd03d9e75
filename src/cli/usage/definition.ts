/** The definition of a command, from which its parser, its help, its completions and `docs/use/commands.md` are derived. */
import type { Home } from '../../host/home/home.ts'

/** Things of the running region, whose names shells complete. */
export type Resource = 'cluster' | 'instance' | 'proxy' | 'snapshot' | 'zone' | 'node'

/**
 * The completions that shells offer for a value. `path` and `command` stand for files and folders, and for the names of
 * commands.
 */
export type Completion = 'path' | 'command' | { readonly of: readonly Resource[] } | readonly string[]

export interface ArgumentDefinition {
  /** The name in capitals: `NAME`. */
  readonly name: string
  /** A phrase in lower case without a full stop. */
  readonly text: string
  readonly isOptional?: true
  /** Arguments are names unless this is set: they may be typed in any case, and are stored in lower case, as by AWS. */
  readonly keepsCase?: true
  readonly completes?: Completion
}

export interface OptionDefinition {
  /** The name of the value, in capitals: `N`. An option without it is a switch. */
  readonly value?: string
  /** A phrase in lower case without a full stop. */
  readonly text: string
  /** The value that the command gets without the option. */
  readonly default?: string
  /** Describes a default that the command determines itself. */
  readonly defaultText?: string
  readonly isRequired?: true
  readonly isRepeatable?: true
  /** Accepted for compatibility, but not shown. */
  readonly isHidden?: true
  readonly completes?: Completion
}

export interface CommandDefinition {
  /** A summary in lower case that fits a line in the list of commands. */
  readonly summary: string
  /** Further sentences. */
  readonly details?: string
  readonly arguments?: readonly ArgumentDefinition[]
  /** Options by name, without the dashes. */
  readonly options?: Readonly<Record<string, OptionDefinition>>
  /** Describes the arguments for another program: all that follow, except for the command's own options. */
  readonly passesOn?: string
  /** Command lines without `borealis`. */
  readonly examples: readonly [string, ...string[]]
  /** Where the manual says more, relative to `docs/`. */
  readonly page?: string
}

/** A command such as `cluster`, whose first argument names a subcommand. */
export interface GroupDefinition {
  readonly summary: string
  /** The subcommand that gets all arguments if the first one names none. */
  readonly defaultSubcommand?: string
  readonly subcommands: Readonly<Record<string, CommandDefinition>>
}

export type Definition = CommandDefinition | GroupDefinition

export const isGroup = (definition: Definition): definition is GroupDefinition => 'subcommands' in definition

/** Inserts a group's default subcommand before words that name none. A single word is rather a mistyped subcommand. */
export function withSubcommand(definition: Definition, words: readonly string[]): readonly string[] {
  const [first = ''] = words
  if (!isGroup(definition) || definition.defaultSubcommand === undefined) return words
  const isNamed = Object.hasOwn(definition.subcommands, first) || first === 'help'
  return isNamed || (words.length < 2 && /^[\w-]*$/.test(first)) ? words : [definition.defaultSubcommand, ...words]
}

export const shownOptions = ({ options = {} }: CommandDefinition): [string, OptionDefinition][] =>
  Object.entries(options).filter(([, { isHidden }]) => !isHidden)

/** The parsed arguments of any command. */
export interface ParsedInput {
  readonly values: Readonly<Record<string, string | boolean | readonly string[] | undefined>>
  readonly positionals: readonly string[]
  /** See `CommandDefinition.passesOn`. */
  readonly passedOn: readonly string[]
}

type OptionValue<O> = O extends { isRepeatable: true }
  ? readonly string[]
  : O extends { value: string }
    ? string | (O extends { default: string } | { isRequired: true } ? never : undefined)
    : boolean

type ArgumentValues<A> = { readonly [I in keyof A]: A[I] extends { isOptional: true } ? string | undefined : string }

/** The parsed arguments of the command with the definition `D`. */
export interface Input<D> {
  readonly values: D extends { options: infer O } ? { readonly [N in keyof O]: OptionValue<O[N]> } : unknown
  readonly positionals: D extends { arguments: infer A } ? ArgumentValues<A> : unknown
  readonly passedOn: readonly string[]
}

/** The parsed arguments of each subcommand of the group `G`. */
export type Inputs<G extends GroupDefinition> = { readonly [N in keyof G['subcommands']]: Input<G['subcommands'][N]> }

/** Runs a command. @returns the exit status; nothing stands for 0 */
export type Handler<I> = (home: Home, input: I) => Promise<number> | Promise<void>
