import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'check this host, and say how to fix each problem',
  details:
    'It checks the kernel, permissions, disk, memory, ports and names. The exit status is 1 if a region would not start.',
  examples: ['doctor'],
  page: 'operate/troubleshooting.md',
} as const satisfies CommandDefinition
