/** Formats the hosts of a region for `borealis host list` and `borealis status`. */
import type { HostStatus } from '../../region/messages/host-messages.ts'
import { formatTable } from '../output/table.ts'

export function hostsText(hosts: readonly HostStatus[]): string {
  const hasStore = hosts.some(({ backupStore }) => backupStore !== undefined)
  const table = formatTable([
    [
      'HOST',
      'ZONE',
      'ADDRESS',
      'STATE',
      'MANAGER',
      'VERSION',
      'INSTANCES',
      'STORAGE NODES',
      ...(hasStore ? ['BACKUP STORE'] : []),
    ],
    ...hosts.map(({ name, zone, address, state, manager, version, instances, storageNodes, backupStore = null }) => [
      ...[name, zone, address, state, manager, version],
      instances.length,
      storageNodes.join(' ') || null,
      ...(hasStore ? [backupStore] : []),
    ]),
  ])
  const lines = hosts.flatMap(({ name, problems }) => problems.map((problem) => `${name}: ${problem}`))
  const [only, second] = hosts.filter(({ manager }) => manager !== null)
  if (only !== undefined && second === undefined && hosts.length > 1)
    lines.push(`${only.name} is the only manager until there are three hosts: without it, no writer is replaced`)
  return [table, ...lines].join('\n')
}
