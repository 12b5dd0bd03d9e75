/**
 * The services with which clients on this host find and use databases: names, the gateway, the authority's certificate, logins
 * with IAM, and the data of calls from SQL.
 */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Endpoint } from '../../gateway/endpoint.ts'
import { configuredExternalRange } from '../../gateway/external-range.ts'
import type { BalancedEndpointSettings } from '../../gateway/gateway-command.ts'
import { durabilityProblem } from '../../system/files/mounts.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { messageOf } from '../../system/user-error.ts'
import { type Home, instanceFolder } from '../home/home.ts'
import { missingSettings } from '../home/remembered-settings.ts'
import type { ClientOperations, EndpointsRequest, HostDescription } from '../interface/client-operations.ts'
import type { Handlers } from '../interface/host-agent.ts'
import { describeCgroups } from '../machine/engine-cgroups.ts'
import { openHostChanges } from '../machine/host-change-kinds.ts'
import { transferOperations } from '../transfers/host-transfers.ts'
import { TransferFile, transferFolder } from '../transfers/transfer-file.ts'
import { ExternalEndpoints } from './external-endpoints.ts'
import { FixedPorts, type FixedPortsOptions } from './fixed-ports.ts'
import { HostNames } from './host-names.ts'
import type { HostRouting } from './host-routing.ts'
import { HostTable } from './host-table.ts'
import { keepRequest, keptRequest } from './kept-requests.ts'
import { LoginForwarder } from './login-forwarder.ts'

export interface ClientServicesOptions {
  readonly home: Home
  readonly gateway: FixedPortsOptions['gateway'] & {
    configure(endpoints: readonly BalancedEndpointSettings[]): Promise<void>
    stop(): Promise<void>
  }
  readonly routing: Pick<HostRouting, 'keep' | 'problems' | 'release'>
  /** @see ExternalEndpointsOptions.isCutOff */
  readonly isCutOff: () => boolean
  readonly say: (line: string) => void
}

const balancedEndpoints = (endpoints: readonly Endpoint[]): readonly BalancedEndpointSettings[] =>
  endpoints.flatMap(({ dnsName, balancer, stableAddress, port, addresses }) => {
    const own = balancer ?? stableAddress
    const members = addresses.map((address) => ({ address, port }))
    return own === undefined ? [] : [{ name: dnsName, listen: { address: own, port }, members }]
  })

function forgetWritersAndAdmissions(home: Home): void {
  const kept = keptRequest(home, 'publishEndpoints')
  if (kept === undefined) return
  const endpoints = kept.endpoints.map((each) => (each.type === 'writer' ? { ...each, addresses: [] } : each))
  keepRequest(home, 'publishEndpoints', { ...kept, endpoints, admissions: [] })
  keepRequest(home, 'setListenTarget', { target: null })
}

/** Folders with committed data; each may be a mount of its own. */
const dataFolders = ({ root, region, zones }: Home): string[] => [
  root,
  region,
  ...readdirSync(zones).map((zone) => join(zones, zone)),
]

export class ClientServices {
  readonly #options: ClientServicesOptions
  readonly #names: HostNames
  readonly #logins: LoginForwarder
  readonly #ports: FixedPorts
  readonly #table: HostTable
  /** undefined unless the administrator has given this host an external range. */
  readonly #external: ExternalEndpoints | undefined

  readonly operations: Handlers<keyof ClientOperations> = {
    publishEndpoints: async (request) => {
      // Clients of a failover must not wait for the file.
      await this.#publish(request)
      if (request === this.#latest) keepRequest(this.#options.home, 'publishEndpoints', request)
      return null
    },
    setNetworkTable: async ({ table, revision }) => {
      this.#table.set(table, revision)
      return null
    },
    describeNetwork: ({ probes }) => this.#table.describe(probes),
    withdrawEndpoints: () => this.stop().then(() => null),
    describeHost: ({ instances }) => this.#describe(instances),
    setAuthorityCertificate: async ({ certificate }) => {
      writeDurably(this.#options.home.authorityCertificate, certificate, 0o644)
      return null
    },
    // The process that listens reads the file.
    setListenTarget: async (request) => {
      keepRequest(this.#options.home, 'setListenTarget', request)
      return null
    },
    describePorts: async ({ ports }) => this.#ports.describe(ports),
    testPort: (port) => this.#ports.test(port),
    ...transferOperations((name, id) => TransferFile.of(transferFolder(this.#options.home, name), id)),
    forwardLogins: async (route) => {
      this.#logins.configure(route)
      keepRequest(this.#options.home, 'forwardLogins', route)
      return null
    },
  }
  #latest: EndpointsRequest | undefined

  constructor(options: ClientServicesOptions) {
    this.#options = options
    this.#names = new HostNames(options.home, options.say)
    this.#logins = new LoginForwarder(options.home, options.say)
    this.#ports = new FixedPorts(options)
    this.#table = new HostTable(options.home)
    const range = configuredExternalRange()
    this.#external = range && new ExternalEndpoints({ ...range, home: options.home, isCutOff: options.isCutOff })
  }

  /**
   * Continues with what a manager has sent last. Call it before any request.
   * @param wasDown whether the whole host starts. It may have missed any number of failovers and changes of security groups,
   *   so writer endpoints lead nowhere and other machines are refused until a manager answers
   */
  resume(wasDown = false): void {
    const { home, say } = this.#options
    if (wasDown) forgetWritersAndAdmissions(home)
    const [endpoints, logins] = [keptRequest(home, 'publishEndpoints'), keptRequest(home, 'forwardLogins')]
    if (logins !== undefined) this.#logins.configure(logins)
    if (endpoints !== undefined) this.#publish(endpoints).catch((error: unknown) => say(`names: ${messageOf(error)}`))
  }

  async #publish(request: EndpointsRequest): Promise<void> {
    const { gateway, routing, say } = this.#options
    this.#latest = request
    const external = this.#external?.publish(request) ?? []
    this.#table.publish(request, external)
    await Promise.all([
      this.#names.publish(request),
      routing.keep().then(() => this.#external?.serveNames()),
      gateway
        .configure([...balancedEndpoints(request.endpoints), ...external, ...this.#ports.publish(request)])
        .catch((error: unknown) => say(`gateway: ${messageOf(error)}`)),
    ])
    this.#table.refresh()
  }

  async #describe(instances: readonly string[]): Promise<HostDescription> {
    const { home, gateway, routing } = this.#options
    const { names, resolved } = await this.#names.describe()
    const routingProblems = await routing.problems()
    const hasBlock = names?.hostsFile != null && (this.#latest?.endpoints ?? []).some(({ type }) => type === 'instance')
    const changes = [
      ...openHostChanges(home).describe(),
      ...(hasBlock ? [`${names.hostsFile}: a block with the names of endpoints`] : []),
      ...describeCgroups(instances.map((name) => instanceFolder(home, name))),
    ]
    return {
      agentPid: process.pid,
      names,
      resolved,
      gatewayAddresses: gateway
        .listeners()
        .flatMap(({ listen, state }) => (state === 'listening' ? [listen.address] : [])),
      changes,
      missingSettings: missingSettings(home),
      durabilityProblem: durabilityProblem(dataFolders(home)) ?? null,
      external: this.#external?.status() ?? null,
      networkProblems: [...routingProblems, ...(this.#external?.problems() ?? []), ...this.#ports.problems()],
    }
  }

  async stop(): Promise<void> {
    this.#table.stop()
    this.#logins.close()
    this.#ports.withdraw()
    await this.#external?.withdraw()
    await this.#options.gateway.stop()
    await this.#names.withdraw()
    await this.#options.routing.release()
  }
}
