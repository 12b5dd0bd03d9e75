import type { GroupDefinition } from '../usage/definition.ts'
import { CLUSTER_NAME } from './shared-arguments.ts'

export const definition = {
  summary: 'list and verify continuous backups, and check their store',
  subcommands: {
    list: {
      summary: 'show the latest restorable time and the last verification of each cluster',
      options: { json: { text: 'print JSON' } },
      examples: ['backup list'],
      page: 'operate/backups.md#monitoring',
    },
    check: {
      summary: 'check now whether each host can use the backup store',
      details: 'The exit status is 1 unless all can.',
      examples: ['backup check'],
      page: 'operate/backups.md#monitoring',
    },
    verify: {
      summary: 'restore a backup into a hidden cluster, and check its tables and indexes',
      details: 'The exit status is 1 unless all backups pass. Ctrl-C cancels the verification.',
      arguments: [
        { ...CLUSTER_NAME, name: 'CLUSTER', text: 'the cluster; without it, one after the other', isOptional: true },
      ],
      examples: ['backup verify demo', 'backup verify'],
      page: 'operate/backups.md#verification',
    },
    schedule: {
      summary: 'show or change how often backups are verified',
      arguments: [
        {
          name: 'DAYS',
          text: 'the days between verifications, from 1 to 365, or `off`; at first 7',
          isOptional: true,
          completes: ['off'],
        },
      ],
      examples: ['backup schedule', 'backup schedule 30', 'backup schedule off'],
      page: 'operate/backups.md#verification',
    },
  },
} as const satisfies GroupDefinition
