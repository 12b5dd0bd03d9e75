import type { CommandDefinition } from '../usage/definition.ts'
import { NO_WAIT, STORE_TEXT } from './shared-arguments.ts'

export const definition = {
  summary: 'write tables as Parquet files',
  details: 'Ctrl-C cancels the export.',
  arguments: [
    { name: 'CLUSTER|SNAPSHOT', text: 'the name or the ARN of the source', completes: { of: ['cluster', 'snapshot'] } },
  ],
  options: {
    to: { value: 'STORE', text: STORE_TEXT, isRequired: true, completes: 'path' },
    only: {
      value: 'DATABASE.SCHEMA.TABLE',
      text: 'export only this database, schema or table',
      isRepeatable: true,
      defaultText: 'everything',
    },
    name: {
      value: 'NAME',
      text: 'the name of the export, and of its directory',
      defaultText: "the source's name and the time",
    },
    ...NO_WAIT,
  },
  examples: ['export demo --to ./exports', 'export nightly --to s3://lake/shop --only shop.public.orders'],
  page: 'use/exports.md',
} as const satisfies CommandDefinition
