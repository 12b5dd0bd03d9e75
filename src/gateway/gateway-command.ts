/** The messages of the gateway process: lines of JSON on its control socket. */
import type { ListenerState } from '../ipc/listener.ts'
import { fields, flag, integer, list, oneOf, record, text } from '../system/text/json-fields.ts'
import { type Admission, parseAdmission } from './admission.ts'
import { type FrontEndReport, type FrontEndSettings, parseFrontEnd } from './front-end-messages.ts'
import { PORT_MAX, parseSocketAddress, type SocketAddress } from './socket-address.ts'

/** An endpoint whose connections are distributed over its members. */
export interface BalancedEndpointSettings {
  /** The endpoint's host name, which identifies it in later commands. */
  readonly name: string
  readonly listen: SocketAddress
  readonly members: readonly SocketAddress[]
  /** The clients that may connect, at an address that other machines reach. Default: all. */
  readonly admission?: Admission
}

export interface HealthSettings {
  /** The HTTP servers, each with the fixed ports that it reports on. */
  readonly servers: readonly { readonly listen: SocketAddress; readonly ports: readonly number[] }[]
  /** Whether the host reaches fewer than half of all hosts, so that its endpoints are probably out of date. */
  readonly isCutOff: boolean
}

export type GatewayCommand =
  /** Replaces all endpoints. */
  | { readonly do: 'endpoints'; readonly endpoints: readonly BalancedEndpointSettings[] }
  /** Replaces all front ends. */
  | { readonly do: 'front-ends'; readonly frontEnds: readonly FrontEndSettings[] }
  /** Replaces all health checks. */
  | ({ readonly do: 'health' } & HealthSettings)
  | { readonly do: 'stop' }

export interface ListenerReport {
  readonly listen: SocketAddress
  readonly state: ListenerState
  readonly problem: string | null
}

export interface BalancedEndpointReport extends ListenerReport {
  readonly name: string
  readonly members: readonly (SocketAddress & { readonly connections: number })[]
  /** Open connections to former members. */
  readonly left: number
  /** Connections that were closed because no member accepted them, since the gateway started. */
  readonly refused: number
}

export interface GatewayReport {
  readonly pid: number
  readonly endpoints: readonly BalancedEndpointReport[]
  /** Missing if the gateway is of a version without them. */
  readonly frontEnds?: readonly FrontEndReport[]
  /** The servers of health checks. Missing if the gateway is of a version without them. */
  readonly health?: readonly ListenerReport[]
}

const COMMANDS = ['endpoints', 'front-ends', 'health', 'stop'] as const

function parseEndpoint(value: unknown, path: string): BalancedEndpointSettings {
  const { name, listen, members, admission } = fields(value, path, ['name', 'listen', 'members'], ['admission'])
  return {
    name: text(name, `${path}.name`),
    listen: parseSocketAddress(listen, `${path}.listen`),
    members: list(members, `${path}.members`, parseSocketAddress),
    ...(admission !== undefined && { admission: parseAdmission(admission, `${path}.admission`) }),
  }
}

function parseHealthServer(value: unknown, path: string): HealthSettings['servers'][number] {
  const { listen, ports } = fields(value, path, ['listen', 'ports'])
  return {
    listen: parseSocketAddress(listen, `${path}.listen`),
    ports: list(ports, `${path}.ports`, (port, at) => integer(port, at, 1, PORT_MAX)),
  }
}

/** @throws SystemError `InvalidField` */
export function parseGatewayCommand(raw: unknown): GatewayCommand {
  const what = oneOf(record(raw, 'command').do, 'command.do', COMMANDS)
  if (what === 'stop') return { do: what }
  if (what === 'front-ends') {
    const { frontEnds } = fields(raw, 'command', ['do', 'frontEnds'])
    return { do: what, frontEnds: list(frontEnds, 'command.frontEnds', parseFrontEnd) }
  }
  if (what === 'health') {
    const { servers, isCutOff } = fields(raw, 'command', ['do', 'servers', 'isCutOff'])
    return {
      do: what,
      servers: list(servers, 'command.servers', parseHealthServer),
      isCutOff: flag(isCutOff, 'command.isCutOff'),
    }
  }
  const { endpoints } = fields(raw, 'command', ['do', 'endpoints'])
  return { do: what, endpoints: list(endpoints, 'command.endpoints', parseEndpoint) }
}
