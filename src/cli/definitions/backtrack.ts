import type { CommandDefinition } from '../usage/definition.ts'
import { CLUSTER_NAME, TIME_TEXT } from './shared-arguments.ts'

export const definition = {
  summary: 'rewind a whole cluster in place',
  details: 'A later call can go forward again.',
  arguments: [CLUSTER_NAME, { name: 'TIME', text: TIME_TEXT, keepsCase: true }],
  examples: ['backtrack demo "10 minutes ago"'],
  page: 'use/earlier-data.md#backtrack',
} as const satisfies CommandDefinition
