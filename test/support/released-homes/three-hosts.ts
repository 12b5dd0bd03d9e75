/** The homes of three hosts, each with its member of etcd. The cluster `shop` has a writer and a reader. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { homeAt } from '../../../src/host/home/home.ts'
import { issueHostCertificate } from '../../../src/host/peers/host-certificates.ts'
import { peerFiles } from '../../../src/host/peers/membership.ts'
import { HostsRegion, isComplete, type RegionHost } from '../hosts/hosts-region.ts'
import { type Directories, pack, SMALL_LOG } from './archive.ts'
import { createCluster, POSTGRES_CLUSTER } from './clusters.ts'

const YEAR_MS = 365 * 86_400_000

export const createThreeHosts = (): Promise<HostsRegion> => HostsRegion.create(3, ['--memory-mib', '256', ...SMALL_LOG])

export const homesOf = ({ hosts }: HostsRegion): Directories =>
  Object.fromEntries(hosts.map(({ machine, home }) => [machine.name, home.root]))

/** Starts a host. A busy machine may restart an instance meanwhile: the command reports that, and the host runs. */
export async function start(host: RegionHost): Promise<void> {
  await host.up('--no-demo').catch((error: Error) => assert.match(error.message, /the region is up/))
}

/** The certificate would expire in the archive anyway. Now the test is the same on the first day as a year later. */
function expireCertificate({ home, machine }: RegionHost): void {
  const files = peerFiles(homeAt(home.root))
  const read = (path: string): string => readFileSync(path, 'utf8')
  const authority = { certificate: read(files.authorityCertificate), key: read(files.authorityKey) }
  const expired = issueHostCertificate(authority, machine, read(files.certificate), Date.now() - YEAR_MS)
  writeFileSync(files.certificate, expired)
}

export async function packThreeHosts(file: string): Promise<void> {
  await using region = await createThreeHosts()
  const first = region.host(1)
  await first.up('--no-demo')
  const token = await first.borealis('host', 'invite', '--address', first.machine.address)
  for (const host of region.others(first)) {
    // Unlike `up`, `host join` takes no size of log files.
    await host.borealis('host', 'join', token, '--address', host.machine.address, '--no-start')
    await host.up()
  }
  await first.statusWhen('the region is complete', isComplete)
  {
    using _ = first.machine.namespace.visit()
    await createCluster(first.home, 'shop', POSTGRES_CLUSTER, ['db.t4g.micro', 'db.t4g.micro'])
  }
  await first.borealis('psql', 'shop', '-c', 'CREATE TABLE ledger AS SELECT generate_series(1, 1000) AS id')
  await Promise.all(region.hosts.map((host) => host.borealis('down')))
  for (const host of region.hosts) expireCertificate(host)
  pack(file, homesOf(region))
}
