import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'show clusters, instances, storage nodes and endpoints',
  options: { json: { text: 'print one JSON object, for scripts' } },
  examples: ['status', 'status --json'],
} as const satisfies CommandDefinition
