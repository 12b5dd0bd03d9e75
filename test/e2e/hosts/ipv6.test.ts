// e2e: if-time, alone
/** Hosts that have only IPv6 addresses, apart from loopback. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { it } from 'node:test'
import { startLedger } from '../../support/hosts/hosts-ledger.ts'
import { HostsRegion } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, logOnFailure, writerOf } from '../../support/hosts/loaded-hosts.ts'

const skip = (await hostsProblem()) || (!existsSync('/proc/net/if_inet6') && 'the kernel has no IPv6')

it('three hosts with IPv6 addresses serve clients, and survive the loss of one', { skip }, async (t) => {
  await using region = await HostsRegion.create(3, undefined, 'IPv6')
  const [first, second, third] = [region.host(1), region.host(2), region.host(3)]
  logOnFailure(t, region)
  await first.up()
  const ledger = await startLedger(first)
  const token = await first.borealis('host', 'invite', '--address', 'FD66:0::A:1')
  const { address } = second.machine
  await second.borealis('host', 'join', token, '--address', address, '--listen', `[${address}]:5432`)
  await region.grow([third])
  ledger.runOn(third)
  await ledger.progress(first, third)

  const env = { ...third.home.environment, PGPASSWORD: await third.borealis('cluster', 'password', 'demo') }
  const login = `host=${address} user=postgres sslmode=verify-full sslrootcert=${third.home.root}/authority.crt`
  const client = await third.machine.run(['psql', login, '-Atc', 'SELECT inet_client_addr()'], { env })
  assert.equal(client.trim(), '127.22.0.3')

  await first.machine.powerOff()
  await third.statusWhen('the writer is elsewhere', (status) => writerOf(status).machine !== 'host-1')
  await ledger.progress(third)
  await ledger.check(second)
  assert.match(await third.borealis('host', 'list'), /host-1 +a +fd66::a:1 +silent/)
})
