import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'stop the region; no data is lost',
  details: 'It also stops the processes that a killed region has left running.',
  examples: ['down'],
  page: 'operate/host.md#starting-and-stopping',
} as const satisfies CommandDefinition
