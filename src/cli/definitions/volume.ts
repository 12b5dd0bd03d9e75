import type { GroupDefinition } from '../usage/definition.ts'
import { AT, CLUSTER_NAME } from './shared-arguments.ts'

export const definition = {
  summary: 'check and mount volumes, and replace storage nodes',
  subcommands: {
    check: {
      summary: 'compare all copies of a volume, and check its files',
      details: 'It reads every block from all full copies. The exit status is 1 if anything differs.',
      arguments: [CLUSTER_NAME],
      examples: ['volume check demo'],
    },
    mount: {
      summary: 'mount the files of a cluster, until Ctrl-C',
      arguments: [CLUSTER_NAME, { name: 'DIRECTORY', text: 'an empty directory', keepsCase: true, completes: 'path' }],
      options: { ...AT, overlay: { text: 'allow changes, which are discarded when the mount ends' } },
      examples: ['volume mount demo /mnt/past --at "10 minutes ago"'],
      page: 'use/earlier-data.md#the-files-of-an-earlier-state',
    },
    'replace-node': {
      summary: 'move the data of a storage node to a new one',
      arguments: [{ name: 'NODE', text: 'a storage node, as `status` shows it', completes: { of: ['node'] } }],
      options: { lost: { text: 'use only the other copies, for a node that does not respond or has a bad disk' } },
      examples: ['volume replace-node a1 --lost'],
      page: 'operate/storage.md#replacing-a-storage-node',
    },
  },
} as const satisfies GroupDefinition
