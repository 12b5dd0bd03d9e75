import type { CommandDefinition } from '../usage/definition.ts'
import { CLUSTER_NAME } from './shared-arguments.ts'

export const definition = {
  summary: 'run a cluster on updated code; sessions continue after a pause',
  details: 'It replaces the file servers of the writer, and of readers that can be promoted in place.',
  arguments: [CLUSTER_NAME],
  examples: ['patch demo'],
  page: 'upgrading.md#borealis-patch',
} as const satisfies CommandDefinition
