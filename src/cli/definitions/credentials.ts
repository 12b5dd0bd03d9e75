import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: "print the access key of an account's root user, for AWS's tools",
  options: {
    format: {
      value: 'profile|env',
      text: 'a profile for `~/.aws/config`, or `export` lines',
      default: 'profile',
      completes: ['profile', 'env'],
    },
    account: {
      value: 'ACCOUNT',
      text: 'the name or id of an account',
      defaultText: "`BOREALIS_ACCOUNT`, or the region's first account",
    },
  },
  examples: ['credentials', 'credentials --format env --account staging'],
  page: 'use/api.md',
} as const satisfies CommandDefinition
