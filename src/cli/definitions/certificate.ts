import type { GroupDefinition } from '../usage/definition.ts'

const CA = { name: 'CA', text: 'as `certificate list` shows it' } as const
const page = 'operate/security.md#rotating-the-ca'

export const definition = {
  summary: 'rotate the certificate authority (CA) that signs the certificates of instances',
  subcommands: {
    list: { summary: 'list the CAs, and the instances that use them', examples: ['certificate list'], page },
    create: {
      summary: 'create another CA',
      details: 'Clients can trust it before instances use it.',
      options: {
        'key-type': {
          value: 'TYPE',
          completes: ['ecc256', 'ecc384', 'rsa2048', 'rsa4096'],
          text: 'the type of its key: `ecc256`, `ecc384`, `rsa2048` or `rsa4096`',
          defaultText: 'that of the CA for new clusters',
        },
      },
      examples: ['certificate create', 'certificate create --key-type rsa2048'],
      page,
    },
    use: {
      summary: 'give all instances certificates from a CA',
      details: 'Sessions continue.',
      arguments: [CA],
      examples: ['certificate use CA'],
      page,
    },
    delete: {
      summary: 'delete a CA that no instance uses',
      arguments: [CA],
      examples: ['certificate delete CA'],
      page,
    },
  },
} as const satisfies GroupDefinition
