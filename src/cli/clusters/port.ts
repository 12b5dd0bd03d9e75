/** `borealis port`: fixed ports of endpoints on all hosts. */
import { BINDINGS } from '../../gateway/fixed-port.ts'
import type { Home } from '../../host/home/home.ts'
import { DEFAULT_NAME } from '../../records/proxies/proxy-records.ts'
import { ask } from '../../region/commands/control-socket.ts'
import type { PortEndpoint, PortStatus } from '../../region/messages/port-messages.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/port.ts'
import { parseName, parseNumber } from '../input/typed-values.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { formatTable } from '../output/table.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

const parsePort = (option: string, text: string): number => parseNumber(option, text, { least: 1, most: 65_535 })

const endpointText = ({ type, endpoint }: PortEndpoint): string =>
  type === 'writer' || type === 'reader' ? type : `${type} ${endpoint}`

/** @throws UsageError */
function chosenEndpoint({
  values: { reader, custom, instance, proxy },
  positionals: [, cluster],
}: Input['set']): PortEndpoint {
  if ([reader, custom !== undefined, instance !== undefined].filter(Boolean).length > 1)
    throw new UsageError('use only one of --reader, --custom and --instance')
  if (proxy && (reader || instance !== undefined)) throw new UsageError('name the endpoint of a proxy with --custom')
  if (proxy) return { cluster, type: 'proxy', endpoint: parseName(custom ?? DEFAULT_NAME) }
  if (custom !== undefined) return { cluster, type: 'custom', endpoint: parseName(custom) }
  if (instance !== undefined) return { cluster, type: 'instance', endpoint: parseName(instance) }
  return { cluster, type: reader ? 'reader' : 'writer', endpoint: cluster }
}

const problemLines = ({ port, hosts }: PortStatus): string[] =>
  hosts.flatMap(({ host, problem }) => (problem === null ? [] : [`port ${port} on ${host}: ${problem}`]))

async function set(home: Home, input: Input['set']): Promise<void> {
  const { values, positionals } = input
  const bind = BINDINGS.find((each) => each === parseName(values.bind ?? '')) ?? null
  if (values.bind !== undefined && bind === null)
    throw new UsageError(`--bind ${values.bind}: the value must be one of ${BINDINGS.join(', ')}`)
  const port = parsePort('PORT', positionals[0])
  const healthPort = values['health-port'] === undefined ? null : parsePort('--health-port', values['health-port'])
  const request = { ...chosenEndpoint(input), port, bind, healthPort, names: values.name }
  const status = await ask(home, 'setPort', request)
  if (status.hosts.some(({ state }) => state === 'failed'))
    throw new UserError(
      `the port is set, but not open on all hosts, which keep trying: ${problemLines(status).join('; ')}`,
    )
  const addresses = new Set(status.hosts.flatMap(({ address }) => address ?? []))
  const where = addresses.size === 0 ? '' : `, at ${[...addresses].join(', ')}`
  print(`port ${port} leads to ${status.cluster} (${endpointText(status)})${where}`)
  if (healthPort !== null) print(`health check: http://HOST:${healthPort}/ports/${port}`)
  for (const { host, state } of status.hosts)
    if (state === 'unknown') print(`${host} does not respond: it opens the port when it returns`)
  if (status.bind !== 'localhost')
    print("other machines can connect if the cluster's security groups allow it; the group default admits everyone")
}

async function list(home: Home, { values }: Input['list']): Promise<void> {
  const ports = await ask(home, 'listPorts', {})
  if (values.json) return print(JSON.stringify(ports, null, 2))
  if (ports.length === 0) return print(`there are no fixed ports: add one with ${COMMAND} port set`)
  const rows = ports.map((each) => [
    ...[each.port, each.cluster, endpointText(each), each.bind, each.healthPort, each.names.join(', ') || null],
    `${each.hosts.filter(({ state }) => state === 'listening').length} of ${each.hosts.length}`,
  ])
  const table = formatTable([['PORT', 'CLUSTER', 'ENDPOINT', 'BIND', 'HEALTH PORT', 'NAMES', 'HOSTS'], ...rows])
  print([table, ...ports.flatMap(problemLines)].join('\n'))
}

async function remove(home: Home, { positionals: [text] }: Input['remove']): Promise<void> {
  const port = parsePort('PORT', text)
  const unconfirmed = await ask(home, 'removePort', { port })
  print(`port ${port} is removed`)
  for (const host of unconfirmed) print(`${host} has not confirmed this: it closes the port when it reaches a manager`)
}

export const subcommands = { set, list, remove }
