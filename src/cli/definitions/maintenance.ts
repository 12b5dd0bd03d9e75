import type { GroupDefinition } from '../usage/definition.ts'

const HOST = {
  host: { value: 'HOST', text: 'the name or address of a host', defaultText: 'the whole region' },
} as const

export const definition = {
  summary: 'suspend automatic failovers, moves and rebuilds',
  subcommands: {
    on: {
      summary: 'turn maintenance mode on, or change its expiry',
      details: 'Fencing and requested failovers still work.',
      options: {
        ...HOST,
        for: { value: 'DURATION', text: 'expire after this time, up to `24h`', default: '1h' },
      },
      examples: ['maintenance on', 'maintenance on --host host-2 --for 30m'],
      page: 'operate/maintenance-mode.md',
    },
    off: {
      summary: 'turn maintenance mode off',
      details: 'Writers that are still down fail over immediately.',
      options: HOST,
      examples: ['maintenance off', 'maintenance off --host host-2'],
    },
    list: {
      summary: 'show what is in maintenance mode, and until when',
      options: { json: { text: 'print JSON' } },
      examples: ['maintenance list'],
    },
  },
} as const satisfies GroupDefinition
