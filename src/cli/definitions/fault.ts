import { CRASHES } from '../../engine/interface/fault-request.ts'
import type { GroupDefinition } from '../usage/definition.ts'

const STORAGE = {
  name: 'ZONE|NODE',
  text: 'a zone or a storage node, as `status` shows them',
  completes: { of: ['zone', 'node'] },
} as const
const page = 'use/aurora-sql.md#fault-injection'

const percent = { value: 'N', text: 'the share of operations, 0 to 100', default: '100' } as const
const ms = { value: 'N[-N]', text: 'the delay in milliseconds or its range, 0 to 10,000', default: '20-100' } as const
const seconds = { value: 'N', text: 'how long the fault lasts, 1 to 86,400', default: '60' } as const

/** Every subcommand accepts all options, also those that mean nothing to it. */
const IGNORED = {
  percent: { ...percent, isHidden: true },
  ms: { ...ms, isHidden: true },
  seconds: { ...seconds, isHidden: true },
} as const

export const definition = {
  summary: 'inject faults, to test how a cluster and its clients react',
  subcommands: {
    crash: {
      summary: 'crash an instance, a zone or a storage node',
      arguments: [
        {
          name: 'TARGET',
          text: 'an instance, a zone or a storage node',
          completes: { of: ['instance', 'zone', 'node'] },
        },
        {
          name: 'PART',
          text: 'what crashes in an instance: `instance` (the engine; the default), `dispatcher` (its file server) or `node` (all its processes)',
          isOptional: true,
          completes: CRASHES,
        },
      ],
      options: IGNORED,
      examples: ['fault crash demo-1', 'fault crash demo-1 dispatcher'],
      page,
    },
    'slow-disk': {
      summary: 'delay disk operations of storage nodes',
      arguments: [STORAGE],
      options: { percent, ms, seconds },
      examples: ['fault slow-disk a1 --ms 50-200 --seconds 5min'],
      page,
    },
    'failing-disk': {
      summary: 'make disk operations of storage nodes fail',
      arguments: [STORAGE],
      options: { ...IGNORED, percent, seconds },
      examples: ['fault failing-disk a1 --percent 10'],
      page,
    },
    cut: {
      summary: 'drop all messages to and from storage nodes',
      arguments: [STORAGE],
      options: { ...IGNORED, seconds },
      examples: ['fault cut a1 --seconds 30'],
      page,
    },
    list: { summary: 'list active faults', options: IGNORED, examples: ['fault list'], page },
    heal: {
      summary: 'end faults',
      arguments: [{ ...STORAGE, text: 'a zone or a storage node; without it, all', isOptional: true }],
      options: IGNORED,
      examples: ['fault heal'],
      page,
    },
  },
} as const satisfies GroupDefinition
