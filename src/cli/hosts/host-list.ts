/** `borealis host list` in a region with several hosts. This host asks etcd itself, so its state also shows without a manager. */
import { alarmsOf, etcdHealth, type MemberHealth } from '../../host/etcd/etcd-health.ts'
import { alarmWarnings, versionWarnings } from '../../host/etcd/etcd-warnings.ts'
import type { Home } from '../../host/home/home.ts'
import { readMembership } from '../../host/peers/membership.ts'
import { ask } from '../../region/commands/control-socket.ts'
import type { HostStatus } from '../../region/messages/host-messages.ts'
import { print, tell } from '../output/print.ts'
import { formatTable } from '../output/table.ts'
import { hostsText } from '../status/host-text.ts'
import { maintenanceText } from '../status/maintenance-text.ts'

/** Shows what this host finds out by itself, for an operator who has to bring a quorum back. */
async function tellManagers(home: Home): Promise<void> {
  const members = await etcdHealth(home)
  const rows = (readMembership(home)?.machines ?? []).map(({ name, zone, address }) => [
    ...[name, zone, address],
    members.find(({ machine }) => machine === name)?.state ?? null,
  ])
  if (rows.length > 0) tell(formatTable([['HOST', 'ZONE', 'ADDRESS', 'ETCD'], ...rows]))
  for (const line of await alarmWarnings(home, members)) tell(line)
}

function withMember(host: HostStatus, members: readonly MemberHealth[]) {
  const member = members.find(({ machine }) => machine === host.name)
  const { version = null, databaseBytes = null } = member?.status ?? {}
  return { ...host, etcd: member ? { state: member.state, version, databaseBytes, alarms: alarmsOf(members) } : null }
}

/** The table already shows hosts that do not respond at all. */
const failingMembers = (hosts: readonly HostStatus[], members: readonly MemberHealth[]): string[] =>
  members
    .filter(({ machine }) => !hosts.some(({ name, state }) => name === machine && state === 'silent'))
    .filter(({ status }) => status?.leader === undefined)
    .map(({ machine, status }) => `${machine}: its member of etcd ${status ? 'has no leader' : 'does not respond'}`)

export async function listHosts(home: Home, isJson: boolean): Promise<void> {
  const [{ machines = [], maintenance = [], hostLossWarning }, members] = await Promise.all([
    ask(home, 'status', {}),
    etcdHealth(home),
  ]).catch(async (error: unknown) => {
    await tellManagers(home)
    throw error
  })
  if (isJson) {
    const hosts = machines.map((each) => withMember(each, members))
    return print(JSON.stringify(hosts, undefined, 2))
  }
  print(hostsText(machines))
  if (hostLossWarning) print(hostLossWarning)
  for (const period of maintenance) print(maintenanceText(period))
  const alarms = await alarmWarnings(home, members)
  for (const line of [...alarms, ...failingMembers(machines, members), ...versionWarnings(home, members)]) print(line)
}
