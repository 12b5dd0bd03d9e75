import type { GroupDefinition } from '../usage/definition.ts'

const page = 'use/global-databases.md#pairing-regions'

const pairing = {
  address: {
    value: 'ADDRESS',
    text: 'the IP address of this host at which other regions reach it; not with several hosts',
    defaultText: 'as before, or 127.0.0.1',
  },
  port: {
    value: 'PORT',
    text: 'the port for other regions',
    defaultText: 'as before, or the first free one from 7410',
  },
  advertise: {
    value: 'HOST:PORT',
    text: 'what other regions connect to, if a proxy or router passes that on; `none` ends this',
  },
  witness: { text: 'limit the pairing: each region can only be the witness of DSQL clusters of the other' },
} as const

export const definition = {
  summary: 'pair this region with others, for global databases',
  subcommands: {
    invite: {
      summary: 'print a token with which one other region can pair for 15 minutes',
      options: pairing,
      examples: ['region invite', 'region invite --address 10.0.0.1', 'region invite --witness'],
      page,
    },
    join: {
      summary: 'pair this region with the one that has printed a token',
      arguments: [{ name: 'TOKEN', text: 'from `region invite`; `-` reads it from standard input', keepsCase: true }],
      options: pairing,
      examples: ['region join TOKEN', 'region join TOKEN --address 10.1.0.1'],
      page,
    },
    list: {
      summary: 'list the paired regions, and whether they respond',
      options: { json: { text: 'print JSON' } },
      examples: ['region list'],
      page,
    },
    remove: {
      summary: 'end the pairing with a region that shares no global cluster with this one',
      arguments: [{ name: 'REGION', text: 'its name' }],
      examples: ['region remove local-2'],
      page,
    },
  },
} as const satisfies GroupDefinition
