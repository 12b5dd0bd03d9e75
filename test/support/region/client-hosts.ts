/** Hosts with the real services for clients, each in a temporary home, whose agents run no instances. */
import dns from 'node:dns/promises'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { BalancedEndpointSettings } from '../../../src/gateway/gateway-command.ts'
import { ClientServices } from '../../../src/host/clients/client-services.ts'
import { createHome, homeAt } from '../../../src/host/home/home.ts'
import type { Answers, HostAgent, HostEvent, HostOperation, Takes } from '../../../src/host/interface/host-agent.ts'
import { writeMembership } from '../../../src/host/peers/membership.ts'
import { writeRoutes } from '../../../src/host/peers/routes.ts'
import { AgentUnreachable } from '../../../src/host/remote/remote-agent.ts'
import { machineAt, machinesWith } from '../fakes/fake-machines.ts'

const ZONES = ['a', 'b', 'c']
const STATE: HostEvent = { event: 'state', instances: [], zones: [], addresses: [] }

export class ClientHost implements HostAgent {
  readonly home = homeAt(mkdtempSync(join(tmpdir(), 'borealis-clients-')))
  readonly hostsFile = join(this.home.root, 'hosts')
  /** What the gateway was given last. */
  balanced: readonly BalancedEndpointSettings[] = []
  services = this.#newServices()
  readonly #listeners = new Set<(event: HostEvent) => void>()
  #latest: HostEvent | undefined

  constructor(index: number) {
    createHome(this.home)
    writeFileSync(this.hostsFile, '')
    const machines = ZONES.map((zone, i) => machineAt(i, zone))
    writeMembership(this.home, { version: 1, self: `host-${index + 1}`, machines })
  }

  #newServices(): ClientServices {
    const configure = async (endpoints: readonly BalancedEndpointSettings[]): Promise<void> => {
      this.balanced = endpoints
    }
    const gateway = { configure, stop: () => configure([]), setHealth: () => {}, listeners: () => [] }
    // The routing is that of the machine on which the test runs.
    const routing = { keep: async () => {}, problems: async () => [], release: async () => {} }
    return new ClientServices({ home: this.home, gateway, routing, isCutOff: () => false, say: () => {} })
  }

  /** The lines of the hosts file, as `ADDRESS FIRST-LABELS`. */
  names(): string[] {
    const lines = readFileSync(this.hostsFile, 'utf8').matchAll(/^([\d.]+)\s+([^.]+\.(?:cluster-(?:ro-)?)?)/gm)
    return [...lines].map(([, address, name]) => `${address} ${name}`)
  }

  /** All hosts are in one process, so its settings change for as long as one reads them. */
  #withSettings<T>(body: () => T): T {
    const { env } = process
    process.env = { ...env, BOREALIS_HOSTS_FILE: this.hostsFile, BOREALIS_DNS: 'none' }
    try {
      return body()
    } finally {
      process.env = env
    }
  }

  /** As a new agent process does, without telling a manager. @param wasDown whether the whole host starts */
  async restart(wasDown = false): Promise<void> {
    await this.services.stop()
    this.services = this.#newServices()
    this.#withSettings(() => this.services.resume(wasDown))
  }

  report(event: 'state' | 'silent'): void {
    this.#latest = event === 'state' ? STATE : { event }
    for (const listener of this.#listeners) listener(this.#latest)
  }

  async request<O extends HostOperation>(operation: O, argument: Takes<O>): Promise<Answers<O>> {
    if (this.#latest?.event === 'silent') throw new AgentUnreachable()
    const operations = {
      ...this.services.operations,
      prepareHost: async () => null,
      configureRoutes: async (routes: Takes<'configureRoutes'>) => writeRoutes(this.home, routes),
    } as unknown as Record<O, (argument: Takes<O>) => Promise<Answers<O>>>
    return this.#withSettings(() => operations[operation](JSON.parse(JSON.stringify(argument))))
  }

  subscribe(listener: (event: HostEvent) => void): () => void {
    if (this.#latest !== undefined) listener(this.#latest)
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

/** Three hosts, whose agents have not reported anything yet. */
export function clientHosts(context: TestContext) {
  // The system's resolver does not know these hosts files, and would ask a DNS server.
  context.mock.method(dns, 'lookup', async () => [])
  syncBuiltinESMExports()
  const hosts = [new ClientHost(0), new ClientHost(1), new ClientHost(2)] as const
  context.after(async () => {
    for (const host of hosts) {
      await host.services.stop()
      rmSync(host.home.root, { recursive: true })
    }
  })
  return { hosts, machines: machinesWith(hosts, ZONES) }
}
