import { ENGINES } from '../../engine/engines.ts'
import { CLUSTER_READERS_MAX } from '../../records/quotas.ts'
import type { CommandDefinition } from '../usage/definition.ts'
import { engineOption } from './engine-option.ts'

const PATH_VARIABLES = ENGINES.flatMap(({ shortName, programs: { pathVariable } }) =>
  pathVariable === undefined ? [] : `with \`--engine ${shortName}\` the same as \`${pathVariable}\``,
)

export const definition = {
  summary: 'start the region',
  details:
    'The first start creates the cluster `demo`. Ctrl-C stops the region, unless it was started with `--detach`. `npm start` is the same command, with options after `--`.',
  options: {
    detach: { text: 'run in the background, and return when everything is available' },
    'no-demo': { text: 'do not create the cluster `demo`' },
    engine: engineOption('`demo` when it is created'),
    'engine-path': {
      value: 'PATH',
      text: `use an installed server instead of packages; ${PATH_VARIABLES.join('; ')}`,
      completes: 'path',
    },
    readers: { value: 'N', text: `readers of \`demo\` when it is created, 0 to ${CLUSTER_READERS_MAX}`, default: '1' },
    copies: {
      value: '1|3|6',
      text: 'how many copies storage keeps of all data',
      defaultText: 'as before; 6 in a new home',
      completes: ['1', '3', '6'],
    },
    listen: { value: 'ADDRESS:PORT', text: 'accept connections to the writer of `demo` there, too' },
    'export-folder': {
      value: 'DIRECTORY',
      text: 'let users of the API export into this directory and below it; replaces `BOREALIS_EXPORT_FOLDERS`',
      isRepeatable: true,
      completes: 'path',
    },
    'take-over-backups': { text: 'let a copy of a home use the backup store of its original, which loses it' },
    'memory-mib': { value: 'N', text: 'memory of every engine, whatever its class', defaultText: 'by instance class' },
    set: {
      value: 'NAME=NUMBER',
      text: 'a setting of the storage nodes (docs/operate/settings.md)',
      isRepeatable: true,
    },
  },
  examples: ['up', 'up --detach --no-demo --copies 1'],
  page: 'operate/host.md#starting-and-stopping',
} as const satisfies CommandDefinition
