import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'list all commands, or explain one',
  arguments: [
    { name: 'COMMAND', text: 'the command to explain', isOptional: true, completes: 'command' },
    { name: 'SUBCOMMAND', text: 'one of its subcommands', isOptional: true, completes: 'command' },
  ],
  examples: ['help', 'help cluster create'],
} as const satisfies CommandDefinition
