import assert from 'node:assert/strict'
import { Resolver } from 'node:dns/promises'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import type { Endpoint } from './endpoint.ts'
import { type EndpointType, endpointName } from './endpoint-name.ts'
import { PublishedNames, type PublishedNamesOptions } from './published-names.ts'
import type { SocketAddress } from './socket-address.ts'

const NAMESPACE = { hash: 'k3j9x0q2m4zt', region: 'local-1', domain: 'rds.borealis.internal' }

const endpoint = (type: EndpointType, name: string, addresses: readonly string[], balancer: string | null = null) => ({
  dnsName: endpointName(type, name, NAMESPACE),
  type,
  port: 5432,
  addresses,
  balancer,
})
const WRITER: Endpoint = endpoint('writer', 'demo', ['127.20.0.2'])
const INSTANCE: Endpoint = endpoint('instance', 'demo-1', ['127.20.0.2'])
const READER: Endpoint = endpoint('reader', 'demo', ['127.20.0.3', '127.20.0.4'], '127.20.0.9')
const HOSTS = '127.0.0.1 localhost\n'

describe('published names', () => {
  let folder: string
  let hosts: string
  let messages: string[]
  let open: PublishedNames[]

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-names-'))
    hosts = join(folder, 'hosts')
    writeFileSync(hosts, HOSTS)
    messages = []
    open = []
  })
  afterEach(async () => {
    for (const names of open) await names.close()
    rmSync(folder, { recursive: true })
  })

  /** Reads the test's hosts file like the C library, which only reads /etc/hosts. */
  const resolve = async (name: string): Promise<string[]> => {
    const lines = readFileSync(hosts, 'utf8').split('\n')
    return lines.flatMap((line) => (line.endsWith(` ${name}`) ? [line.split(' ')[0] ?? ''] : []))
  }

  async function publishing(more: Partial<PublishedNamesOptions> = {}): Promise<PublishedNames> {
    const say = (line: string) => messages.push(line)
    const names = await PublishedNames.open({
      namespace: NAMESPACE,
      home: '/home',
      hostsFile: hosts,
      dnsAddresses: [],
      say,
      resolve,
      ...more,
    })
    open.push(names)
    return names
  }

  async function publish(names: PublishedNames, endpoints: readonly Endpoint[]): Promise<void> {
    await names.publish(endpoints)
    await names.resolutionChecked()
  }

  it('are in the hosts file until close', async () => {
    const names = await publishing()
    await publish(names, [WRITER, INSTANCE])
    assert.deepEqual([await resolve(WRITER.dnsName), await resolve(INSTANCE.dnsName)], [['127.20.0.2'], ['127.20.0.2']])
    assert.equal(names.connectableHost(WRITER), WRITER.dnsName)
    assert.deepEqual(names.status(), { domain: NAMESPACE.domain, hostsFile: hosts, dns: null, advice: null })
    await names.close()
    assert.equal(readFileSync(hosts, 'utf8'), HOSTS)
    assert.deepEqual(messages, [])
  })

  it('change with their endpoints, and are removed with them', async () => {
    const names = await publishing()
    await publish(names, [WRITER, INSTANCE])
    const moved = { ...WRITER, addresses: ['127.20.0.3'] }
    await publish(names, [moved])
    assert.deepEqual([await resolve(WRITER.dnsName), await resolve(INSTANCE.dnsName)], [['127.20.0.3'], []])
    assert.deepEqual(
      [names.connectableHost(moved), names.connectableHost(WRITER), names.connectableHost(INSTANCE)],
      [WRITER.dnsName, '127.20.0.2', '127.20.0.2'],
    )
  })

  it('lead to the load balancer, or to one of the members when there is no load balancer', async () => {
    const names = await publishing()
    const without = { ...READER, balancer: null }
    await publish(names, [READER])
    assert.deepEqual(await resolve(READER.dnsName), ['127.20.0.9'])
    await publish(names, [without])
    assert.deepEqual(await resolve(READER.dnsName), ['127.20.0.3'])
    assert.equal(names.connectableHost(without), READER.dnsName)
    assert.equal(names.connectableHost({ ...without, addresses: ['127.20.0.4'] }), '127.20.0.4')
  })

  it('may resolve to any member or the load balancer, and to no other address', async () => {
    let found = ['127.20.0.4', '127.20.0.3']
    const names = await publishing({ hostsFile: null, resolve: async () => found })
    await publish(names, [READER])
    assert.equal(names.connectableHost(READER), READER.dnsName)
    found = ['127.20.0.4']
    await publish(names, [{ ...READER }])
    assert.equal(names.connectableHost(READER), READER.dnsName)
    found = ['127.20.0.4', '127.20.0.2']
    await names.publish([{ ...READER }])
    await until('the address is used', () => names.connectableHost(READER) === '127.20.0.9')
  })

  it('of endpoints without an address are not in the file, and cause no warning', async () => {
    const names = await publishing()
    const empty = { ...READER, addresses: [], balancer: null }
    await publish(names, [empty, WRITER])
    assert.deepEqual([await resolve(READER.dnsName), await resolve(WRITER.dnsName)], [[], ['127.20.0.2']])
    assert.equal(names.connectableHost(empty), READER.dnsName)
    assert.equal(names.status().advice, null)
  })

  it('are looked up again only if their endpoint has changed, apart from the first one', async () => {
    const asked: string[] = []
    const names = await publishing({
      resolve: async (name) => (asked.push(name) > 0 ? ['127.20.0.2'] : []),
    })
    const many = Array.from({ length: 500 }, (_, i) => ({ ...WRITER, dnsName: `db-${i}.${NAMESPACE.domain}` }))
    await publish(names, many)
    assert.equal(asked.splice(0).length, 500)
    await publish(names, [...many, WRITER])
    assert.deepEqual(asked, [many[0]?.dnsName, WRITER.dnsName])
    assert.equal(names.status().advice, null)
  })

  it('change at once, even when resolving takes long', async () => {
    const names = await publishing({ resolve: () => new Promise(() => {}) })
    await names.publish([WRITER])
    for (const address of ['127.20.0.3', '127.20.0.4', '127.20.0.14']) {
      await names.publish([{ ...WRITER, addresses: [address] }])
      assert.deepEqual(await resolve(WRITER.dnsName), [address])
    }
  })

  it('are tried again before a warning, because a resolver may have cached the old address', async () => {
    const answers = [['127.20.0.2'], ['127.20.0.2'], ['127.20.0.3']]
    const names = await publishing({ hostsFile: null, resolve: async () => answers.shift() ?? [] })
    await publish(names, [WRITER])
    const moved = { ...WRITER, addresses: ['127.20.0.3'] }
    await publish(names, [moved])
    assert.deepEqual([names.connectableHost(moved), answers, messages], [WRITER.dnsName, [], []])
  })

  it('are used only if they resolve to the right address and to no other', async () => {
    writeFileSync(hosts, `${HOSTS}10.0.0.1 ${INSTANCE.dnsName}\n`)
    const names = await publishing()
    await publish(names, [WRITER, INSTANCE])
    assert.deepEqual([names.connectableHost(WRITER), names.connectableHost(INSTANCE)], [WRITER.dnsName, '127.20.0.2'])
    assert.match(names.status().advice ?? '', /the system's resolver does not use it/)
  })

  it('are replaced by addresses when the file cannot be written, with one warning', async () => {
    const names = await publishing({ hostsFile: join(folder, 'none') })
    await publish(names, [WRITER])
    await publish(names, [WRITER, INSTANCE])
    assert.equal(names.connectableHost(WRITER), '127.20.0.2')
    const { hostsFile, advice } = names.status()
    assert.equal(hostsFile, null)
    assert.match(advice ?? '', /^names do not resolve .*ENOENT.*connect to the address$/)
    assert.deepEqual(messages, [advice])
  })

  it('are added when the file becomes writable', async (t) => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    const late = join(folder, 'late')
    const names = await publishing({ hostsFile: late })
    await publish(names, [WRITER])
    assert.equal(names.status().hostsFile, null)
    writeFileSync(late, HOSTS)
    t.mock.timers.tick(5000)
    await until('the names are in the file', () => names.status().hostsFile !== null)
    assert.match(readFileSync(late, 'utf8'), /^127\.20\.0\.2 +demo\.cluster-/m)
  })

  it('are added again when another program has replaced the file, without changing its lines', async (t) => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    const names = await publishing()
    await publish(names, [WRITER])
    for (const text of ['10.0.0.1 one\n', '10.0.0.2 two\n']) {
      writeFileSync(hosts, text)
      t.mock.timers.tick(5000)
      await until('the names are in the file', async () => (await resolve(WRITER.dnsName)).length > 0)
      assert.ok(readFileSync(hosts, 'utf8').endsWith(text))
    }
    await names.close()
    assert.equal(readFileSync(hosts, 'utf8'), '10.0.0.2 two\n')
  })

  it('of a killed region are replaced by the next start', async () => {
    const killed = await publishing()
    await publish(killed, [WRITER, INSTANCE])
    const next = await publishing()
    await publish(next, [{ ...WRITER, addresses: ['127.20.0.9'] }])
    assert.deepEqual([await resolve(WRITER.dnsName), await resolve(INSTANCE.dnsName)], [['127.20.0.9'], []])
  })

  it('need no hosts file when they resolve in another way', async () => {
    const names = await publishing({ hostsFile: null, resolve: async () => ['127.20.0.2'] })
    await publish(names, [WRITER])
    assert.equal(names.connectableHost(WRITER), WRITER.dnsName)
    assert.deepEqual(names.status(), { domain: NAMESPACE.domain, hostsFile: null, dns: null, advice: null })
    assert.equal(readFileSync(hosts, 'utf8'), HOSTS)
  })

  it('are tried less and less often while they do not resolve', async (t) => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    let known = false
    const tries: number[] = []
    let checks = 0
    const names = await publishing({
      hostsFile: null,
      resolve: async () => {
        tries.push(checks)
        return known ? ['127.20.0.2'] : []
      },
    })
    await publish(names, [WRITER])
    const check = async () => {
      checks++
      t.mock.timers.tick(5000)
      await new Promise(setImmediate)
    }
    while (checks < 16) await check()
    assert.deepEqual(tries, [0, 1, 3, 7, 15])
    known = true
    while (names.connectableHost(WRITER) !== WRITER.dnsName) await check()
    assert.equal(checks, 31)
    assert.equal(names.status().advice, null)
  })

  it('are given up after two seconds when the resolver waits for its own DNS servers', async () => {
    let asked = 0
    const names = await publishing({
      resolve: () => {
        asked++
        return new Promise(() => {})
      },
    })
    await publish(names, [WRITER, INSTANCE])
    assert.deepEqual([asked, names.connectableHost(WRITER)], [1, '127.20.0.2'])
  })
})

describe('the DNS server of published names', () => {
  const options = (
    dnsAddresses: readonly SocketAddress[],
    say: (line: string) => void = () => {},
  ): PublishedNamesOptions => ({
    namespace: NAMESPACE,
    home: '/home',
    hostsFile: null,
    dnsAddresses,
    say,
    resolve: async () => [],
  })

  it('knows names as soon as they are published', async () => {
    const names = await PublishedNames.open(options([{ address: '127.0.0.1', port: 0 }]))
    try {
      const { dns } = names.status()
      assert(dns !== null)
      const resolver = new Resolver()
      resolver.setServers([dns])
      await assert.rejects(resolver.resolve4(WRITER.dnsName), { code: 'ENOTFOUND' })
      const published = names.publish([WRITER])
      assert.deepEqual(await resolver.resolve4(WRITER.dnsName), ['127.20.0.2'])
      await published
      await names.resolutionChecked()
      assert.ok(names.status().advice?.endsWith(`, or let the system's resolver ask ${dns} for rds.borealis.internal`))
    } finally {
      await names.close()
    }
  })

  it('returns all readers, starting with another one in each answer', async () => {
    const names = await PublishedNames.open(options([{ address: '127.0.0.1', port: 0 }]))
    try {
      await names.publish([READER])
      const resolver = new Resolver()
      resolver.setServers([names.status().dns ?? ''])
      const firsts: (string | undefined)[] = []
      for (let i = 0; i < 4; i++) firsts.push((await resolver.resolve4(READER.dnsName))[0])
      assert.deepEqual(firsts, ['127.20.0.3', '127.20.0.4', '127.20.0.3', '127.20.0.4'])
    } finally {
      await names.close()
    }
  })

  it('uses the first free address, and reports when there is none', async () => {
    const taken = createServer().listen(0, '127.0.0.1')
    await new Promise((resolve) => taken.once('listening', resolve))
    const address = { address: '127.0.0.1', port: (taken.address() as SocketAddress).port }
    const messages: string[] = []
    const none = await PublishedNames.open(options([address], (line) => messages.push(line)))
    const other = await PublishedNames.open(options([address, { ...address, port: 0 }]))
    try {
      assert.equal(none.status().dns, null)
      assert.match(messages.join('\n'), /^the DNS server for endpoint names cannot start: .*EADDRINUSE/)
      assert.match(other.status().dns ?? '', /^127\.0\.0\.1:\d+$/)
    } finally {
      await none.close()
      await other.close()
      taken.close()
    }
  })
})
