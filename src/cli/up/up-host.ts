/** `borealis up` in the foreground: holds the lock of the home, and keeps the host's agent running for the region. */

import { AgentProcess } from '../../host/agent-process.ts'
import { checkRoutingSettings } from '../../host/clients/host-routing.ts'
import { findDataPlace } from '../../host/home/data-place.ts'
import { createHome, type Home } from '../../host/home/home.ts'
import { copyPreparedEngines } from '../../host/home/prepared-engines.ts'
import { checkSpace } from '../../host/home/space-check.ts'
import { type Membership, readMembership } from '../../host/peers/membership.ts'
import { reapOrphans } from '../../host/processes/orphans.ts'
import { configuredRelease } from '../../kubernetes/release.ts'
import { claimHome } from '../../region/home-lock.ts'
import { checkNotHalfRestored } from '../../region/restore/restore-marker.ts'
import { installUpgradePrograms } from '../../region/upgrade-programs.ts'
import { ignoreFullDisk } from '../../system/log-line.ts'
import { print } from '../output/print.ts'
import { keepRegionLog } from './region-log.ts'
import { inheritTunables } from './region-memory.ts'
import type { UpOptions } from './up-options.ts'
import { recallSettings } from './up-settings.ts'

/** Replaces the program of this process, which frees everything that it has loaded. An agent that still runs is adopted. */
function startAgain(): void {
  process.execve?.(process.execPath, [process.execPath, ...process.execArgv, ...process.argv.slice(1)], process.env)
}

/** Updates the membership before the agent starts the relay and etcd. @throws UserError if this host was removed */
async function prepareMember(home: Home, membership: Membership): Promise<void> {
  const [{ learnRemovals }, { checkOwnHome }, { prepareRestore }] = await Promise.all([
    import('../../host/peers/missed-removals.ts'),
    import('../../region/hosts/own-address.ts'),
    import('../../region/hosts/restore.ts'),
  ])
  await checkOwnHome(home, await learnRemovals(home, membership))
  prepareRestore(home, print)
}

export async function runHost(options: UpOptions): Promise<void> {
  const { home, copies, nodeSettings, memoryMib } = options
  keepRegionLog(home)
  using probes = process.env.BOREALIS_PROBES
    ? await (await import('./probes.ts')).Probes.open(process.env.BOREALIS_PROBES)
    : undefined
  // A wrong value must stop the start, not a manager.
  configuredRelease()
  const membership = readMembership(home)
  if (membership !== undefined) await (await import('../../region/hosts/own-address.ts')).checkOwnHome(home, membership)
  checkNotHalfRestored(home)
  checkRoutingSettings(home)
  inheritTunables(process.env)
  createHome(home)
  ignoreFullDisk()
  checkSpace(home, nodeSettings, copies)
  const settings = await recallSettings(options)
  reapOrphans()
  const place = await findDataPlace(home)
  await copyPreparedEngines(home, print)
  await installUpgradePrograms(home)
  const lock = await claimHome(home, print)
  if (membership !== undefined) await prepareMember(home, membership)
  const signalled = new Promise<void>((resolve) => {
    // Ctrl-C may arrive twice: from the terminal, and from the program that started this process.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => resolve())
  })
  const agent = new AgentProcess({
    home,
    mounting: place.mounting,
    databases: place.databases,
    memoryMib,
    nodeSettings: membership && nodeSettings,
    say: print,
  })
  process.on('SIGINT', () => agent.interrupt())
  try {
    // The agent loads its program while this process loads the region.
    await agent.launched
    void agent.ready.then(
      () => probes?.follow(home, agent.agent),
      () => {},
    )
    let isSignalled = false
    void signalled.then(() => {
      isSignalled = true
      probes?.stop()
    })
    const host = { process: agent, place, settings, signalled }
    const end =
      membership === undefined
        ? await (await import('./up-foreground.ts')).runRegion(options, host)
        : await (await import('./up-member.ts')).runMember(options, host, membership)
    if (end === 'converted' || (end === 'moved' && !isSignalled)) startAgain()
  } finally {
    // A region that could not be opened has not touched the processes that a killed one has left running.
    await agent.leave()
    lock.release()
  }
}
