import type { GroupDefinition } from '../usage/definition.ts'

const page = 'operate/iam.md#accounts'

export const definition = {
  summary: 'manage AWS accounts, each of which sees only its own resources',
  subcommands: {
    create: {
      summary: 'add an AWS account, which sees only its own resources',
      arguments: [{ name: 'NAME', text: 'the name of the new account', keepsCase: true }],
      examples: ['account create staging'],
      page,
    },
    list: { summary: 'list accounts', examples: ['account list'], page },
    delete: {
      summary: 'delete an account',
      arguments: [{ name: 'ACCOUNT', text: 'its name or id', keepsCase: true }],
      examples: ['account delete staging'],
      page,
    },
  },
} as const satisfies GroupDefinition
