/** HAProxy and keepalived, configured as in docs/operate/load-balancers.md, through the loss of the writer's host. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { until } from '../../support/harness/waiting.ts'
import {
  type BalancerProgram,
  documentedConfiguration,
  installBalancer,
} from '../../support/hosts/balancer-programs.ts'
import { type HostsLedger, startLedger } from '../../support/hosts/hosts-ledger.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

const NAME = 'db.example.com'
const VIRTUAL = '10.66.0.100'
const WAIT_MS_MAX = 60_000
const LIMITS = { connectMsMax: 2000, answerMsMax: 3000 }
const CLIENT = `SELECT split_part(host(inet_client_addr()), '.', 4)::int AS id`

export const loadBalancers: HostsWorkload = ({ region, hosts, outside }) => {
  const [first, second, third] = hosts
  let sessions: WriterSessions
  let ledger: HostsLedger
  let output = ''
  const programs = new Map<BalancerProgram, readonly string[]>()

  const haproxy = (port: number) => sessions.at({ name: NAME, address: outside.machine.address, port })
  const virtual = () => sessions.at({ name: VIRTUAL, address: VIRTUAL, port: 5440 })
  const ask = (through: WriterSessions, statement: string, from = outside) =>
    until(statement, () => through.query(from, statement).catch(() => undefined), WAIT_MS_MAX)
  const hasVirtual = async ({ machine }: RegionHost) => (await machine.ip('address show')).includes(VIRTUAL)

  async function health({ machine }: RegionHost, path = '/ports/5440'): Promise<string> {
    const socket = outside.machine.connect(machine.address, 8008)
    socket.write(`GET ${path} HTTP/1.0\r\n\r\n`)
    return (await text(socket).catch(String)).replace(/^HTTP\/1\.1 (\d+).*\r\n\r\n/s, '$1 ').trim()
  }
  const becomes = (host: RegionHost, expected: RegExp) =>
    until(`${host.machine.name}: ${expected}`, async () => expected.test(await health(host)), WAIT_MS_MAX)

  function start(name: BalancerProgram, { machine, home }: RegionHost): void {
    const file = join(home.root, `${name}.conf`)
    writeFileSync(file, documentedConfiguration(name), { mode: 0o644 })
    const options =
      name === 'haproxy'
        ? ['-db', '-n', '200']
        : ['--dont-fork', '--log-console', '--no-syslog', '--vrrp', `--pid=${file}.pid`, `--vrrp_pid=${file}.vrrp`]
    const child = machine.spawn([...programs.get(name)!, '-f', file, ...options])
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (lines) => {
        output += `${machine.name} ${name}: ${lines}`
      })
  }

  return {
    async start() {
      for (const name of ['haproxy', 'keepalived'] as const) programs.set(name, await installBalancer(name))
      sessions = await WriterSessions.of(first, LIMITS)
      // Hosts that join later get this port.
      await first.borealis('port', 'set', '5440', 'demo', '--bind', 'all')
    },
    checks: {
      async 'get ports on all hosts, which show the address of the client'() {
        const { address } = third.machine
        assert.deepEqual(await ask(sessions.at({ name: address, address, port: 5440 }), CLIENT), [4])
        const readers = await second.borealis('port', 'set', '5441', 'demo', '--reader')
        assert.match(readers, /at 10\.66\.0\.1:5441, 10\.66\.0\.2:5441, 10\.66\.0\.3:5441/)
        const options = ['--bind', 'all', '--health-port', '8008', '--name', NAME, '--name', VIRTUAL]
        await third.borealis('port', 'set', '5440', 'demo', ...options)
        await third.borealis('port', 'set', '5441', 'demo', '--reader', ...options)
        assert.match(
          await first.borealis('port', 'list'),
          /^5441 +demo +reader +all +8008 +db\.example\.com.* 3 of 3$/m,
        )
        for (const host of [first, second, third]) await becomes(host, /^200 ok$/)
      },
      async 'carry sessions with verified TLS; only HAProxy hides the client'() {
        start('haproxy', outside)
        start('keepalived', first)
        assert.deepEqual(await ask(haproxy(5440), CLIENT, second), [4])
        assert.deepEqual(await ask(haproxy(5441), 'SELECT pg_is_in_recovery()::int AS id'), [1])
        await until('the first host has the virtual address', () => hasVirtual(first), WAIT_MS_MAX)
        for (const host of [second, third]) start('keepalived', host)
        assert.deepEqual(await ask(virtual(), CLIENT), [4])
        ledger = await startLedger(outside, haproxy(5440))
      },
    },
    async across(inject, test) {
      const hadVirtual = await hasVirtual(first)
      // Least connections: some of them pass through each host.
      const idle = Array.from({ length: 9 }, () => outside.machine.connect(outside.machine.address, 5440).resume())
      await Promise.all(idle.map((socket) => once(socket, 'connect')))
      await ledger.progress(outside)
      ledger.longestGapMs = 0
      const { lost } = await inject()
      for (const host of [second, third]) await becomes(host, /^200 ok$/)
      await ledger.progress(outside)
      await ledger.check(outside)
      test.diagnostic(`longest time without a commit: ${ledger.longestGapMs} ms`)
      if (lost === undefined) return
      assert.ok(lost === first && hadVirtual, 'the lost host had the virtual address')
      await until(
        'idle connections are closed',
        () => idle.every((each) => each.readableEnded || each.destroyed),
        20_000,
      )
      assert.match(output, /shop-writer\/host-1 is DOWN/)
      assert.deepEqual(
        await ask(virtual(), 'INSERT INTO hosts.ledger VALUES (0) ON CONFLICT (id) DO UPDATE SET id = 0 RETURNING id'),
        [0],
      )
      assert.deepEqual(await ask(haproxy(5441), 'SELECT 1 AS id'), [1])
      assert.match(await second.borealis('port', 'list'), /2 of 3\nport 5440 on host-1: it does not respond/)
    },
    async finish() {
      await region.network.cutOneWay([first.machine, second.machine], [third.machine])
      await becomes(third, /^503 this host is cut off/)
      assert.match(await health(third, '/ports'), /^503 /)
    },
    history: () => ({ ledger, output }),
  }
}
