import type { CommandDefinition } from '../usage/definition.ts'

export const definition = {
  summary: 'run a program as if it were in a VPC',
  details:
    'Security groups apply to the TCP connections of the program and its child processes. A refused connection fails with ' +
    "`EACCES`, and is explained on stderr. The exit status is the program's.",
  options: {
    subnet: { value: 'ID', text: 'the subnet of the program', isRequired: true },
    'security-group': {
      value: 'ID',
      text: 'a security group of the program',
      defaultText: "the VPC's default group",
      isRepeatable: true,
    },
    account: {
      value: 'ACCOUNT',
      text: 'the name or id of the account that owns the subnet',
      defaultText: "`BOREALIS_ACCOUNT`, or the region's first account",
    },
    debuggable: {
      text: 'let gdb or strace trace the program; a signal can then interrupt `connect()` before it begins',
    },
  },
  passesOn: 'the program and its arguments, after `--`',
  examples: ['exec --subnet subnet-0a1b2c3d --security-group sg-0a1b2c3d -- npm test'],
  page: 'use/networks.md',
} as const satisfies CommandDefinition
