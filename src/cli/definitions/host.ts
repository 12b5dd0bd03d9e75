import type { GroupDefinition } from '../usage/definition.ts'
import { definition as up } from './up.ts'

const page = 'operate/several-hosts.md'
const host = { name: 'HOST', text: 'its name or address' } as const
const port = {
  value: 'PORT',
  text: 'the first of the three ports at which other hosts reach it',
  defaultText: '7400',
} as const

const start = {
  listen: up.options.listen,
  'memory-mib': up.options['memory-mib'],
  'no-start': { text: 'leave the start to `borealis up`, such as that of a systemd unit' },
} as const
const records = {
  name: 'FILE',
  text: "from `host backup`; without it, this host's member of etcd, or else the backup that its manager keeps",
  isOptional: true,
  keepsCase: true,
} as const
const backups = 'operate/running-hosts.md#backups-of-etcd'

export const definition = {
  summary: 'run the region on several hosts',
  subcommands: {
    invite: {
      summary: 'print a token with which other machines can join for 15 minutes',
      details: 'The first invitation moves the records of the region to etcd. Databases continue to run.',
      options: {
        address: {
          value: 'ADDRESS',
          text: 'the DNS name or IP address at which other hosts reach this one; needed the first time',
        },
        port,
      },
      examples: ['host invite --address 10.0.0.1'],
      page: `${page}#growing-to-three-hosts`,
    },
    join: {
      summary: 'make this machine a host of a region, and start it in the background',
      arguments: [{ name: 'TOKEN', text: 'from `host invite`; `-` reads it from standard input', keepsCase: true }],
      options: {
        address: {
          value: 'ADDRESS',
          text: 'the DNS name or IP address at which other hosts reach this one',
          isRequired: true,
        },
        port,
        zone: {
          value: 'a|b|c',
          text: 'its availability zone',
          defaultText: 'the zone with the fewest hosts',
          completes: ['a', 'b', 'c'],
        },
        replace: { text: 'first remove the host with this address, whose home is lost' },
        ...start,
      },
      examples: ['host join TOKEN --address 10.0.0.2'],
      page: `${page}#growing-to-three-hosts`,
    },
    list: {
      summary: 'list hosts, and what runs on each',
      options: { json: { text: 'print JSON' } },
      examples: ['host list'],
      page,
    },
    drain: {
      summary: 'move all instances and copies of data from a host to the others',
      arguments: [host],
      options: { cancel: { text: 'use the host again' } },
      examples: ['host drain host-2'],
      page: `${page}#removing-a-host`,
    },
    remove: {
      summary: 'remove a host that is drained, or lost for good',
      arguments: [host],
      examples: ['host remove host-2'],
      page: `${page}#removing-a-host`,
    },
    single: {
      summary: 'return to a single host, without etcd',
      details: 'Its databases restart.',
      examples: ['host single'],
      page: `${page}#removing-a-host`,
    },
    'upgrade-etcd': {
      summary: "install a later release of etcd on this host, and restart the host's member",
      details: 'Use it on each host, one after the other. With `BOREALIS_ETCD`, replace that program first.',
      examples: ['host upgrade-etcd'],
      page: 'operate/etcd.md#upgrading',
    },
    backup: {
      summary: 'write the records of the region, which are in etcd, to a file',
      arguments: [{ name: 'FILE', text: 'the backup; an existing file is replaced', keepsCase: true }],
      examples: ['host backup /var/backups/etcd.gz'],
      page: backups,
    },
    restore: {
      summary: 'recreate etcd on this host, after it has lost its data or its quorum for good',
      details:
        'Stop this host first, and leave the others running. Records that no longer fit the storage are refused.',
      arguments: [records],
      options: {
        force: { text: 'accept a read quorum of copies, and volumes and instances that differ from the records' },
        ...start,
      },
      examples: ['host restore', 'host restore /var/backups/etcd.gz'],
      page: backups,
    },
    recover: {
      summary: 'continue on this host alone, after all others were lost for good',
      details:
        'Stop this host first. The last commits may be lost. Without `--hosts-off`, it only shows the time up to which each cluster is complete.',
      arguments: [records],
      options: {
        'hosts-off': { value: 'HOSTS', text: 'confirm that these, all other hosts, are off; they are removed' },
        'give-up': { value: 'NAMES', text: 'confirm the deletion of the clusters that cannot be recovered' },
        'store-lost': { text: 'continue although the backup store cannot be watched for other hosts' },
        ...start,
      },
      examples: ['host recover', 'host recover --hosts-off host-1,host-2'],
      page: 'operate/last-host.md',
    },
  },
} as const satisfies GroupDefinition
