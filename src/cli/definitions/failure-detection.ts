import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'show or change how soon hosts and instances count as failed',
  details: 'A change needs all hosts, and interrupts no database.',
  arguments: [
    {
      name: 'PRESET',
      text: '`dedicated` fails over within seconds; `shared` tolerates hosts that other programs keep busy',
      isOptional: true,
      completes: ['dedicated', 'shared'],
    },
  ],
  examples: ['failure-detection', 'failure-detection shared'],
  page: 'use/failover.md#busy-hosts',
} as const satisfies CommandDefinition
