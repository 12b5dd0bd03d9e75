import type { GroupDefinition } from '../usage/definition.ts'
import { CLUSTER_NAME, INSTANCE_CLASS, NO_WAIT, ZONE } from './shared-arguments.ts'

const INSTANCE = { name: 'NAME', text: 'the instance', completes: { of: ['instance'] } } as const
const TIER = { value: 'N', text: 'the promotion tier, 0 to 15; a failover promotes the lowest first' } as const

export const definition = {
  summary: 'add, change, reboot and delete instances',
  subcommands: {
    create: {
      summary: 'add a reader',
      arguments: [
        { ...CLUSTER_NAME, name: 'CLUSTER' },
        {
          name: 'NAME',
          text: "the new instance; without it, the cluster's name with the lowest free number",
          isOptional: true,
        },
      ],
      details: 'If the writer is serverless, the class defaults to `db.serverless`.',
      options: { tier: { ...TIER, defaultText: '1' }, ...INSTANCE_CLASS, ...ZONE, ...NO_WAIT },
      examples: ['instance create demo', 'instance create demo reports --tier 15 --class db.t4g.medium'],
      page: 'use/readers.md',
    },
    modify: {
      summary: 'change the name, tier or class of an instance',
      details: 'A new name or class restarts the instance.',
      arguments: [INSTANCE],
      options: {
        rename: { value: 'NEW', text: 'the new name' },
        tier: TIER,
        class: { value: 'CLASS', text: INSTANCE_CLASS.class.text },
        ...NO_WAIT,
      },
      examples: ['instance modify demo-2 --tier 0'],
    },
    reboot: {
      summary: 'restart an instance',
      arguments: [INSTANCE],
      options: NO_WAIT,
      examples: ['instance reboot demo-2'],
    },
    delete: {
      summary: 'delete an instance; the cluster keeps its data',
      arguments: [INSTANCE],
      options: NO_WAIT,
      examples: ['instance delete demo-2'],
    },
  },
} as const satisfies GroupDefinition
