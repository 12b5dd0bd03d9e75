/** Measures this host for `/metrics`, without a manager. */
import { statfs } from 'node:fs/promises'
import { cpus } from 'node:os'
import type { OwnHostFigures } from '../../api/own-host-metrics.ts'
import { alarmsOf, etcdHealth } from '../../host/etcd/etcd-health.ts'
import { processorTimes } from '../../host/headroom.ts'
import type { Home } from '../../host/home/home.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { ownVersion } from '../../system/own-version.ts'
import { measureMemory } from '../../system/sandbox/host-memory.ts'

/** Read at the start, as an upgrade replaces the files of a running host. */
const VERSION = ownVersion()

/** A subscription begins with the latest state. */
function latestProcesses(agent: HostAgent): OwnHostFigures['processes'] {
  let processes: OwnHostFigures['processes'] = null
  const unsubscribe = agent.subscribe((event) => {
    if (event.event === 'silent') processes = null
    if (event.event !== 'state') return
    const instances = event.instances.flatMap(({ phase, report }) =>
      phase === 'running' && report !== null
        ? [{ role: report.role, state: report.state, isWaiting: report.storage === 'waiting' }]
        : [],
    )
    processes = { instances, zones: event.zones }
  })
  unsubscribe()
  return processes
}

/** Takes at most 2 s. */
export async function measureOwnHost(home: Home, host: string, agent: HostAgent): Promise<OwnHostFigures> {
  const [members, disk] = await Promise.all([etcdHealth(home), statfs(home.region)])
  const { memoryBytes, availableBytes } = measureMemory()
  return {
    host,
    version: VERSION,
    cpus: cpus().length,
    cpuSeconds: processorTimes().busyMs / 1000,
    memoryBytes,
    availableMemoryBytes: availableBytes,
    diskBytes: disk.blocks * disk.bsize,
    freeDiskBytes: disk.bavail * disk.bsize,
    processes: latestProcesses(agent),
    etcdAlarms: members.some(({ status }) => status !== undefined) ? alarmsOf(members) : null,
    hasEtcdLeader:
      members.length === 0 ? null : members.some(({ state }) => state !== 'no-leader' && state !== 'unreachable'),
  }
}
