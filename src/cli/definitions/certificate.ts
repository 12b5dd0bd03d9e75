import type { GroupDefinition } from '../usage/definition.ts'

const AUTHORITY = { name: 'AUTHORITY', text: 'as `certificate list` shows it' } as const
const page = 'certificates.md#replacing-the-authority'

export const definition = {
  summary: 'replace the authority that signs the certificates of instances',
  subcommands: {
    list: { summary: 'list the authorities, and the instances that use them', examples: ['certificate list'], page },
    create: {
      summary: 'create another authority',
      details: 'Clients can trust it before instances use it.',
      examples: ['certificate create'],
      page,
    },
    use: {
      summary: 'give all instances certificates of an authority',
      details: 'Sessions continue.',
      arguments: [AUTHORITY],
      examples: ['certificate use AUTHORITY'],
      page,
    },
    delete: {
      summary: 'delete an authority that no instance uses',
      arguments: [AUTHORITY],
      examples: ['certificate delete AUTHORITY'],
      page,
    },
  },
} as const satisfies GroupDefinition
