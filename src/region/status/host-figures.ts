/** Measures the hosts of a region for `/metrics`. */
import type { HostFigures } from '../../api/host-metrics.ts'
import { etcdHealth } from '../../host/etcd/etcd-health.ts'
import { readQuotaBytes } from '../../host/etcd/etcd-quota.ts'
import type { Home } from '../../host/home/home.ts'
import type { Machines } from '../../host/machines.ts'
import type { Machine } from '../../host/peers/machine.ts'
import { readCredentials } from '../../host/peers/membership.ts'
import { withEtcd } from '../../host/peers/open-etcd.ts'
import { connectToPeer } from '../../host/peers/peer-connection.ts'

const DAY_MS = 86_400_000

/** Asks the relay, as hosts renew their certificates without the active manager. */
async function certificateDays(home: Home, machine: Machine): Promise<number | null> {
  const socket = await connectToPeer(readCredentials(home), machine, 'heartbeat', { timeoutMs: 2000 }).catch(() => null)
  const expiry = socket?.getPeerX509Certificate()?.validToDate
  socket?.destroy()
  return expiry === undefined ? null : (expiry.getTime() - Date.now()) / DAY_MS
}

/** Takes at most 4 s. @param lossWarning of the storage */
export async function measureHosts(home: Home, machines: Machines, lossWarning: string | null): Promise<HostFigures> {
  const measure = async (machine: Machine) => {
    const isSilent = machines.isSilent(machine.name)
    return { name: machine.name, isSilent, certificateDays: isSilent ? null : await certificateDays(home, machine) }
  }
  const [members, hosts] = await Promise.all([etcdHealth(home), Promise.all(machines.list().map(measure))])
  return {
    hosts,
    etcdVoters: members.filter(({ state }) => state === 'leader' || state === 'follower').length,
    etcdBytes: Math.max(0, ...members.map(({ databaseBytes }) => databaseBytes ?? 0)),
    etcdQuotaBytes: await withEtcd(home, (etcd) => readQuotaBytes(etcd, members)),
    isLossCritical: lossWarning !== null || hosts.length === 1,
  }
}
