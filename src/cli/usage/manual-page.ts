/** Formats the definitions of commands as `docs/use/commands.md`. */
import { type CommandDefinition, shownOptions } from './definition.ts'
import { argumentRows, leavesOf, optionTerm, optionText, type Section, sentence, synopsis } from './help-text.ts'

const INTRODUCTION = `<!-- Generated from src/cli/definitions by npm run docs. Do not edit. -->

# Commands

\`borealis help\` lists all commands. \`borealis COMMAND --help\`, \`-h\` and \`borealis help COMMAND\` print a section of this page. [\`borealis completion\`](#borealis-completion) sets up completion for bash, zsh and fish. [Settings](../operate/settings.md) has the environment variables.

A command exits with 0 on success, 1 on failure and 2 on wrong usage. Commands that take a while print each status until they are done. Those for things that AWS has use the API: if you interrupt one with Ctrl-C, its request is carried out all the same, unless it was not sent yet; \`cluster describe\` tells.

Names, engines and classes can be typed in any case, an engine also by the name of its product, and a class without \`db.\`. Numbers can have a unit: \`--memory-mib 2GiB\`, \`--set flushBytes=64MiB\`, \`--percent 50%\`, \`--seconds 5min\`. Stores can be relative paths, \`~/backups\` or \`file://\` URLs.`

const row = (cells: readonly string[]): string => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`

const indented = (lines: readonly string[]): string => lines.map((line) => `    ${line}`).join('\n')

function commandSection(path: string, definition: CommandDefinition): string[] {
  const { summary, details, page, examples } = definition
  const rows = [
    ...argumentRows(definition).map(([name, text]) => row([`\`${name}\``, '', text])),
    ...shownOptions(definition).map(([name, option]) => {
      const preset = option.default === undefined ? (option.defaultText ?? '') : `\`${option.default}\``
      return row([`\`${optionTerm(name, option)}\``, preset, optionText(option)])
    }),
  ]
  return [
    `### borealis ${path}`,
    indented([synopsis(path, definition)]),
    [sentence(summary), details, page && `[More](../${page})`].filter((part) => part !== undefined).join(' '),
    ...(rows.length === 0 ? [] : [['| | default | meaning |', '|---|---|---|', ...rows].join('\n')]),
    examples.length === 1 ? 'Example:' : 'Examples:',
    indented(examples.map((example) => `borealis ${example}`)),
  ]
}

export function manualPage(sections: readonly Section[]): string {
  const parts = sections.flatMap(({ title, commands }) => [
    `## ${title}`,
    ...commands.flatMap(leavesOf).flatMap(([path, definition]) => commandSection(path, definition)),
  ])
  return `${[INTRODUCTION, ...parts].join('\n\n')}\n`
}
