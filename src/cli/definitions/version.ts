import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'print the version of Borealis',
  details: '`borealis --version` is the same command.',
  examples: ['version'],
} as const satisfies CommandDefinition
