import type { CommandDefinition } from '../usage/definition.ts'
import { CLUSTER_NAME } from './shared-arguments.ts'

export const definition = {
  summary: 'run a cluster on updated code; sessions continue after a pause',
  details: 'It replaces the file server of the writer with the installed code.',
  arguments: [CLUSTER_NAME],
  examples: ['patch demo'],
  page: 'upgrading.md#borealis-patch',
} as const satisfies CommandDefinition
