import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'collect logs, status and versions from all hosts',
  details:
    'It also works without a manager, and names what it could not collect. Engine logs and the API log are left out, and other text is masked.',
  options: {
    to: {
      value: 'FILE',
      text: 'the archive to create',
      defaultText: 'borealis-support-TIME.tar.gz',
      completes: 'path',
    },
  },
  examples: ['support-bundle', 'support-bundle --to /tmp/incident.tar.gz'],
  page: 'operate/support-bundles.md',
} as const satisfies CommandDefinition
