import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { machinesWith } from '../../test/support/fakes/fake-machines.ts'
import { Hosts } from './hosts.ts'
import type { HostAgent, StartRequest } from './interface/host-agent.ts'
import { ADDRESSES } from './machine/addresses.ts'

function host(addresses: readonly string[]) {
  const started: string[] = []
  const agent = {
    subscribe: (listener) => {
      listener({ event: 'state', instances: [], zones: [], addresses })
      return () => {}
    },
    request: async (operation, request) => {
      if (operation === 'startInstance') started.push((request as StartRequest).address)
      return []
    },
  } as HostAgent
  return { ...agent, started }
}

const numbered = (number: number) => host([1, 2, 3].map((last) => `10.0.${number}.${last}`))

const hostsOf = (agents: readonly HostAgent[], records: Record<string, string> = {}): Hosts =>
  new Hosts({
    machines: machinesWith(agents, [...'abc'].slice(0, agents.length)),
    machineOf: (name) => records[name],
    say: () => {},
  })

const start = (hosts: Hosts, name: string, address: string) => hosts.start({ name, address } as StartRequest)

describe('an instance', () => {
  it('gets an address of its machine, until no address is left', () => {
    const hosts = hostsOf([0, 1].map(numbered))
    const taken = new Set<string>()
    for (let i = 0; i < 3; i++) taken.add(hosts.newAddress(taken, 'host-2'))
    assert.deepEqual([...taken].sort(), ['10.0.1.1', '10.0.1.2', '10.0.1.3'])
    assert.throws(() => hosts.newAddress(taken, 'host-2'), /no address is left/)
    assert.match(hosts.newAddress(taken), /^10\.0\.0\./)
  })

  it('runs on the machine in its record, and without a record on that of the manager', async () => {
    const agents = [0, 1, 2].map(numbered)
    const hosts = hostsOf(agents, { 'demo-1': 'host-3' })
    await start(hosts, 'demo-1', '10.0.2.1')
    await start(hosts, 'temporary', '10.0.0.1')
    assert.deepEqual(
      agents.map(({ started }) => started),
      [['10.0.0.1'], [], ['10.0.2.1']],
    )
  })
})

describe('the addresses of this machine', () => {
  it('start with those of the released versions, and suffice for 1,000 clusters with 16 instances and 6 balancers', () => {
    assert.deepEqual([ADDRESSES[0], ADDRESSES[2030]], ['127.20.0.2', '127.20.7.254'])
    assert.ok(new Set(ADDRESSES).size >= 1000 * (16 + 6))
  })

  it('are found as long as one is free', () => {
    assert.equal(hostsOf([host(ADDRESSES)]).newAddress(new Set(ADDRESSES.slice(1))), ADDRESSES[0])
  })
})
