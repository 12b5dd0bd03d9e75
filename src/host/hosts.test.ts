import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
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
    request: async (_, request) => void started.push((request as StartRequest).address),
  } as HostAgent
  return { ...agent, started }
}

const numbered = (number: number) => host([1, 2, 3].map((last) => `10.0.${number}.${last}`))

const hostsOf = (storage: HostAgent, instanceHosts?: readonly HostAgent[]): Hosts =>
  new Hosts({
    byZone: new Map([['a', storage]]),
    instanceHosts: instanceHosts && new Map([['a', instanceHosts]]),
    ...{ zoneOf: () => 'a', onZone: () => {}, say: () => {} },
  })

const start = (hosts: Hosts, address: string) => hosts.start({ name: address, zone: 'a', address } as StartRequest)

describe('the hosts of a zone', () => {
  it('get the same number of instances, each on the host of its address, until no address is left', async () => {
    const agents = [1, 2, 3, 4].map(numbered)
    const hosts = hostsOf(numbered(0), agents)
    const taken = new Set<string>()
    for (let round = 1; round <= 3; round++) {
      for (const _ of agents) {
        const address = hosts.newAddress(taken, 'a')
        taken.add(address)
        await start(hosts, address)
      }
      for (const [i, { started }] of agents.entries())
        assert.deepEqual(
          started.map((address) => address.split('.')[2]),
          Array(round).fill(`${i + 1}`),
        )
    }
    assert.throws(() => hosts.newAddress(taken, 'a'), /no address is left/)
    assert.match(hosts.newAddress(taken), /^10\.0\.0\./)
  })

  it('leave an existing instance on the host of the storage nodes', async () => {
    const storage = numbered(0)
    await start(hostsOf(storage, [numbered(1)]), '10.0.0.2')
    assert.deepEqual(storage.started, ['10.0.0.2'])
  })
})

describe('the addresses of this machine', () => {
  it('start with those of the released versions, and suffice for 1,000 clusters with 16 instances and 6 balancers', () => {
    assert.deepEqual([ADDRESSES[0], ADDRESSES[2030]], ['127.20.0.2', '127.20.7.254'])
    assert.ok(new Set(ADDRESSES).size >= 1000 * (16 + 6))
  })

  it('are found as long as one is free', () => {
    assert.equal(hostsOf(host(ADDRESSES)).newAddress(new Set(ADDRESSES.slice(1)), 'a'), ADDRESSES[0])
  })
})
