import type { CommandDefinition } from '../usage/definition.ts'
import { CLUSTER_NAME, NO_WAIT } from './shared-arguments.ts'

export const definition = {
  summary: 'promote a reader to writer',
  arguments: [CLUSTER_NAME],
  options: {
    to: {
      value: 'INSTANCE',
      text: 'the reader to promote',
      defaultText: 'one of the lowest tier',
      completes: { of: ['instance'] },
    },
    ...NO_WAIT,
  },
  examples: ['failover demo', 'failover demo --to demo-2'],
  page: 'use/failover.md',
} as const satisfies CommandDefinition
