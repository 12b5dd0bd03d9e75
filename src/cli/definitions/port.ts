import type { GroupDefinition } from '../usage/definition.ts'

const PORT = { name: 'PORT', text: 'the TCP port' } as const
const page = 'operate/load-balancers.md'

export const definition = {
  summary: 'give endpoints fixed ports on all hosts, with health checks for load balancers',
  subcommands: {
    set: {
      summary: 'forward a port of every host to an endpoint',
      details: "The cluster's security groups apply. Setting a port again replaces all its options.",
      arguments: [
        PORT,
        { name: 'CLUSTER', text: 'the cluster or proxy; for DSQL, its identifier', completes: { of: ['cluster'] } },
      ],
      options: {
        reader: { text: 'use the reader endpoint instead of the writer endpoint' },
        proxy: { text: 'use the DB proxy of this name' },
        custom: { value: 'ENDPOINT', text: 'use this custom endpoint, or this endpoint of the proxy' },
        instance: { value: 'INSTANCE', text: 'use the endpoint of this instance', completes: { of: ['instance'] } },
        bind: {
          value: 'WHERE',
          text: '`localhost`, `host` for the address with which each host joined, or `all` for all addresses',
          defaultText: '`host` with several hosts, otherwise `localhost`',
          completes: ['localhost', 'host', 'all'],
        },
        'health-port': { value: 'N', text: 'serve an HTTP health check on this port, at `/ports/PORT`' },
        name: {
          value: 'NAME',
          text: "a load balancer's DNS name or IP address, for certificates and IAM tokens",
          isRepeatable: true,
        },
      },
      examples: [
        'port set 5440 shop',
        'port set 5441 shop --reader --bind all --health-port 8008 --name db.example.com',
      ],
      page,
    },
    list: {
      summary: 'list the fixed ports, and the hosts that listen on them',
      options: { json: { text: 'print JSON' } },
      examples: ['port list'],
      page,
    },
    remove: {
      summary: 'close a fixed port and its connections',
      arguments: [PORT],
      examples: ['port remove 5440'],
      page,
    },
  },
} as const satisfies GroupDefinition
