import type { GroupDefinition } from '../usage/definition.ts'

const page = 'operate/kubernetes.md'

export const definition = {
  summary: "run the containers of the Helm chart's pods",
  subcommands: {
    host: {
      summary: 'found, join or start the region of a release',
      options: {
        rescue: { text: 'start nothing, and wait for the commands of an operator' },
      },
      examples: ['kubernetes host'],
      page,
    },
    'device-plugin': {
      summary: 'offer `/dev/fuse` to the pods of a node',
      arguments: [
        { name: 'RESOURCE', text: 'the name by which pods request it' },
        { name: 'DIRECTORY', text: "the kubelet's directory `device-plugins`", keepsCase: true, completes: 'path' },
      ],
      examples: ['kubernetes device-plugin example.com/fuse /var/lib/kubelet/device-plugins'],
      page,
    },
  },
} as const satisfies GroupDefinition
