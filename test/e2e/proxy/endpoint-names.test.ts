// e2e: if-time
/**
 * Clients can use endpoint names, which the hosts file, the region's DNS server or the client itself resolves, and verify them
 * with TLS.
 *
 * The region runs in a mount namespace with a separate /etc/hosts, like in a container.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { Resolver } from 'node:dns/promises'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import pg from 'pg'
import type { EndpointStatus } from '../../../src/region/status/region-status.ts'
import { runProgram, whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const HOSTS = '127.0.0.1 localhost\n# the last line has no end'
const NAMES = {
  writer: /^demo\.cluster-([a-z0-9]{12})\.local-1\.rds\.borealis\.internal$/,
  reader: /^demo\.cluster-ro-([a-z0-9]{12})\.local-1\.rds\.borealis\.internal$/,
  instance: /^demo-([12])\.[a-z0-9]{12}\.local-1\.rds\.borealis\.internal$/,
}

const withHosts = (file: string) =>
  ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', file] as const

/** @returns why this machine cannot run processes with a separate /etc/hosts; false if it can */
function whyNoNamespace(): string | false {
  const [program, ...args] = [...withHosts('/dev/null'), 'true']
  const { status, stderr, error } = spawnSync(program, args, { encoding: 'utf8' })
  return status === 0 ? false : (error?.message ?? stderr)
}

const skip = whyNoMount() ?? whyNoNamespace()
const noPsql = spawnSync('psql', ['--version']).status === 0 ? false : 'psql is not installed'

describe('the names of endpoints', { skip }, () => {
  let home: RegionHome
  let hosts: string
  let writer: EndpointStatus
  let reader: EndpointStatus
  let all: readonly EndpointStatus[]

  const run = async (...args: readonly string[]): Promise<string> => {
    const { status, output } = await home.borealisThrough(withHosts(hosts), ...args)
    assert.equal(status, 0, output)
    return output
  }
  const up = () => run('up', '--detach', '--memory-mib', '128')

  async function look(): Promise<void> {
    const { endpoints } = await home.status()
    const found = (wanted: string) => endpoints.find(({ type }) => type === wanted)
    const [one, other] = [found('writer'), found('reader')]
    assert(one !== undefined && other !== undefined)
    writer = one
    reader = other
    all = endpoints
  }

  /** Runs psql in the region's namespace, where the names resolve. */
  async function psql(connection: string): Promise<string> {
    const { pid } = await home.status()
    const { output: password } = await home.borealis('cluster', 'password', 'demo')
    const { output } = await runProgram(
      'nsenter',
      [
        `--mount=/proc/${pid}/ns/mnt`,
        'psql',
        '-XAtc',
        'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()',
        connection,
      ],
      { env: { ...process.env, PGPASSWORD: password.trim(), LC_ALL: 'C' } },
    )
    return output.trim()
  }

  const tls = () =>
    `port=${writer.port} user=postgres dbname=postgres sslmode=verify-full sslrootcert=${home.root}/authority.crt`

  before(async () => {
    home = await RegionHome.make(['--copies', '1'])
    home.environment.BOREALIS_HOSTS_FILE = ''
    hosts = join(home.root, 'hosts')
    writeFileSync(hosts, HOSTS)
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
  })

  /** Waits until the reader endpoint leads to a reader instead of the writer. */
  const readerAvailable = () =>
    until(
      'a reader is available',
      async () => (await home.status()).instances.some(({ role, state }) => role === 'reader' && state === 'available'),
      120_000,
    )

  it('are printed by `up`, and resolve', async () => {
    const output = await up()
    await look()
    assert.match(writer.dnsName, NAMES.writer)
    assert.match(reader.dnsName, NAMES.reader)
    const instances = all.filter(({ type }) => type === 'instance')
    assert.deepEqual(
      instances.map(({ dnsName }) => NAMES.instance.exec(dnsName)?.[1]),
      ['1', '2'],
    )
    assert.deepEqual(
      all.map(({ host }) => host),
      all.map(({ dnsName }) => dnsName),
    )
    assert.match(output, new RegExp(`host +${writer.dnsName}\\n +address +${writer.stableAddress}\\n`))
    const { names } = await home.status()
    assert.deepEqual([names.hostsFile, names.advice], ['/etc/hosts', null])
    const text = readFileSync(hosts, 'utf8')
    assert.ok(text.endsWith(HOSTS))
    for (const { address, dnsName } of all) assert.ok(text.includes(`\n${address?.padEnd(15)} ${dnsName}\n`), dnsName)
    // The address of the reader endpoint belongs to the gateway.
    assert.deepEqual(
      instances.map(({ address }) => [address === writer.address, address === reader.address]),
      [
        [true, false],
        [false, false],
      ],
    )
  })

  it('can be used and verified by psql', { skip: noPsql }, async () => {
    await readerAvailable()
    for (const { host } of all) assert.equal(await psql(`host=${host} ${tls()}`), 't', host)
    // Certificates are also valid for the address, but not for other names.
    assert.equal(await psql(`host=${writer.address} ${tls()}`), 't')
    const wrong = writer.host.replace('demo.', 'other.')
    assert.match(await psql(`host=${wrong} hostaddr=${writer.address} ${tls()}`), /does not match host name/)
  })

  it('are resolved by the DNS server', async () => {
    const { dns } = (await home.status()).names
    assert(dns !== null)
    await readerAvailable()
    const resolver = new Resolver()
    resolver.setServers([dns])
    const second = all.find(({ name, type }) => name === 'demo-2' && type === 'instance')
    for (const { dnsName, type, address } of all) {
      // The DNS server returns the address of the only reader, not that of the gateway.
      const leadsTo = type === 'reader' ? second?.address : address
      assert.deepEqual(await resolver.resolve4(dnsName, { ttl: true }), [{ address: leadsTo, ttl: 1 }])
    }
    await assert.rejects(resolver.resolve4(writer.dnsName.replace('demo.', 'other.')), { code: 'ENOTFOUND' })
  })

  it('can be verified by clients that connect to the address', async () => {
    const { output: password } = await home.borealis('cluster', 'password', 'demo')
    for (const { dnsName, address, port } of all) {
      const client = new pg.Client({
        host: address ?? '',
        port,
        user: 'postgres',
        password: password.trim(),
        database: 'postgres',
        ssl: { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'), servername: dnsName },
      })
      await client.connect()
      await client.end()
    }
    if (noPsql === false) assert.equal(await psql(`host=${writer.dnsName} hostaddr=${writer.address} ${tls()}`), 't')
  })

  it('are added and removed with their cluster', async () => {
    await run('cluster', 'create', 'second')
    const text = () => readFileSync(hosts, 'utf8')
    assert.match(text(), / second\.cluster-.*\n.* second-1\./)
    await run('cluster', 'delete', 'second')
    await until('the names are removed', () => !text().includes('second'), 120_000)
    assert.ok(text().includes(writer.dnsName))
  })

  async function kill(): Promise<void> {
    process.kill((await home.status()).pid, 'SIGKILL')
    await until('the region has ended', async () => (await home.borealis('status')).status !== 0)
  }

  let atKill = ''

  it('stay the same after the region was killed, and `down` removes them from the hosts file', async () => {
    const names = all.map(({ dnsName }) => dnsName)
    await kill()
    atKill = readFileSync(hosts, 'utf8')
    assert.ok(atKill.includes(writer.dnsName))
    await up()
    await look()
    assert.deepEqual(
      all.map(({ host }) => host),
      names,
    )
    assert.equal(readFileSync(hosts, 'utf8').split(`${writer.dnsName}\n`).length, 2)
    await run('down')
    assert.equal(readFileSync(hosts, 'utf8'), HOSTS)
  })

  it('are replaced by addresses in all output if they do not resolve, with instructions', async () => {
    home.environment.BOREALIS_HOSTS_FILE = 'none'
    const output = await up()
    await look()
    assert.deepEqual(
      all.map(({ host }) => host),
      all.map(({ stableAddress, address }) => stableAddress ?? address),
    )
    assert.match(output, new RegExp(`host +${writer.stableAddress}\\n +name +${writer.dnsName}\\n`))
    assert.match(
      output,
      /^names do not resolve on this host .*connect to the address, or let the system's resolver ask/m,
    )
    const { output: shown } = await home.borealis('status')
    assert.match(shown, /^names do not resolve on this host/m)
    assert.equal(readFileSync(hosts, 'utf8'), HOSTS)
  })

  it('are also removed by `down` after the region was killed', async () => {
    await kill()
    writeFileSync(hosts, atKill)
    home.environment.BOREALIS_HOSTS_FILE = ''
    await run('down')
    assert.equal(readFileSync(hosts, 'utf8'), HOSTS)
  })
})
