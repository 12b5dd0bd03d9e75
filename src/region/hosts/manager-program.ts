/** Runs the region as its active manager, once this host is elected. */

import { once } from 'node:events'
import { join } from 'node:path'
import { offerAddedServers } from '../../engine/interface/added-servers.ts'
import { mirrorEtcd } from '../../host/etcd/etcd-mirror.ts'
import { keepUpEtcd } from '../../host/etcd/etcd-upkeep.ts'
import { type Home, homeAt } from '../../host/home/home.ts'
import type { MachinesOptions } from '../../host/machines.ts'
import { readCredentials, readMembership, writeMembership } from '../../host/peers/membership.ts'
import { openEtcd } from '../../host/peers/open-etcd.ts'
import { connectToPeer } from '../../host/peers/peer-connection.ts'
import { serviceSocket } from '../../host/peers/peer-protocol.ts'
import { RemoteAgent, type RemoteAgentOptions } from '../../host/remote/remote-agent.ts'
import { hostTimeouts } from '../../instance/failure-detection/host-stage.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { configuredRelease } from '../../kubernetes/release.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { machineList, machineOf } from '../../records/machines/machine-records.ts'
import { waitForLock } from '../../system/files/folder-lock.ts'
import { saveCompiledCode } from '../../system/process/compile-cache.ts'
import { within } from '../../system/time/within.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { regionHandlers, regionOperator } from '../commands/command-handlers.ts'
import { type Say, serveCommands } from '../commands/control-socket.ts'
import { RegionCommands } from '../commands/region-commands.ts'
import { nameSettings } from '../endpoints/region-names.ts'
import { ControlReplica } from '../managers/control-replica.ts'
import { recordElection } from '../managers/election-event.ts'
import { Leadership } from '../managers/leadership.ts'
import { regionCopier, StandbyHistories } from '../managers/manager-histories.ts'
import { startLeaseThread } from '../managers/renewal-thread.ts'
import { Region } from '../region.ts'
import { HostCommands } from './host-commands.ts'
import type { ManagerSettings } from './manager-process.ts'
import { MembershipLoop } from './membership-loop.ts'

/** A host that has started does not wait longer for instances, which may be on a host that is down. */
const READY_MS_MAX = 60_000
/** The failovers that follow a takeover are complete by then, and the region has opened the same databases. */
const CLOSE_STANDBY_AFTER_MS = 15_000

/** The host may have been away while it was replaced as a manager, or removed. Its process then follows the membership. */
function readMachines(home: Home, self: string): MachinesOptions['machines'] {
  const store = ControlStore.open(home.control)
  const list = machineList(store.database)
  store.close()
  if (list === undefined) throw new UserError('the state in etcd names no hosts')
  const machines = list.machines.map(machineOf)
  if (machines.some(({ name, isManager }) => name === self && isManager)) return machines
  writeMembership(home, { version: list.version, self, machines })
  throw new UserError(`${self} is not a manager any more`)
}

/** @returns what is not available, and why */
async function waitUntilReady({ machines }: Region, commands: RegionCommands): Promise<string[]> {
  const problems = await within(READY_MS_MAX, commands.waitForInstances(), { ref: false })
  if (problems !== undefined) return problems
  // Hosts are often started one after the other. `up` then only warns.
  return machines.list().some(({ name }) => machines.isSilent(name)) ? [] : commands.closedClusters()
}

const loadController = () => import('./kubernetes-region.ts')

/** Loads what a region only imports when it starts, so that a takeover does not wait for it. */
async function preloadRegion(): Promise<void> {
  await import('../../volume/registry/real-etcd-registry.ts')
  await import('../../api/rds-db/login-server.ts')
  if (configuredRelease() !== undefined) await loadController()
  saveCompiledCode()
}

async function lead(
  settings: ManagerSettings,
  leadership: Leadership,
  standby: StandbyHistories,
  signal: AbortSignal,
  say: Say,
): Promise<void> {
  const home = homeAt(settings.home)
  const self = leadership.machine
  standby.stop()
  const electedMs = Date.now()
  const replica = await ControlReplica.restore(leadership, home)
  const machines = readMachines(home, self)
  const silentAfterMs = (): number => hostTimeouts(home.root).hostSilentMs
  const client = (name: string, options: RemoteAgentOptions): RemoteAgent =>
    new RemoteAgent({
      ...options,
      silentAfterMs,
      term: leadership.term,
      onRefused: ({ message }) => say(`host ${name}: ${message}`),
    })
  const agent = client(self, { connect: () => connectLocally(serviceSocket(home, 'agent')) })
  const connect: MachinesOptions['connect'] = (machine, removed) =>
    machine.name === self
      ? agent
      : client(machine.name, { connect: () => connectToPeer(readCredentials(home), machine, 'agent'), signal: removed })
  const region = await Region.open({
    ...{ home, replica, say, copies: undefined, names: nameSettings() },
    ...{ nodeSettings: settings.nodeSettings, memoryMib: settings.memoryMib, databases: settings.databases },
    agent,
    machines: { self, machines, connect },
    api: { socket: serviceSocket(home, 'api') },
  })
  try {
    recordElection(region.store.database, leadership, electedMs)
  } catch (error) {
    // For example, the disk is full. That must not prevent a failover.
    say(`manager: its election has no event: ${messageOf(error)}`)
  }
  const loop = new MembershipLoop(region, replica.barrier, say)
  region.recordFormats.hosts = loop.logReaders
  const commands = new RegionCommands(region)
  const ended = signal.aborted ? Promise.resolve() : once(signal, 'abort')
  loop.start()
  await Promise.race([region.start(false), ended])
  const handlers = {
    ...regionHandlers(region, commands),
    ...new HostCommands(region, loop).handlers(),
    ready: () => waitUntilReady(region, commands),
  }
  const socket = serviceSocket(home, 'commands')
  const server = await serveCommands({ socket }, handlers, () => region.state, replica.barrier)
  region.operator = regionOperator(region)
  say(`${self} is the active manager`)
  const release = configuredRelease()
  if (release !== undefined) void (await loadController()).runController(release, region, say)
  const copier = regionCopier(home, region.control.accounts, say)
  void copier.run()
  setTimeout(() => standby.close(), CLOSE_STANDBY_AFTER_MS).unref()
  await ended
  copier.stop()
  // New commands wait for the next manager.
  server.close()
  loop.stop()
  await region.leave()
}

/** Resolves when `signal` has aborted and the region was handed over. Ends the process when the lease is lost. */
export async function runManager(settings: ManagerSettings, signal: AbortSignal, say: Say): Promise<void> {
  const home = homeAt(settings.home)
  offerAddedServers(home.root)
  // The manager of a host's process that was killed may still be ending.
  await waitForLock(join(home.peers, 'manager.lock'))
  const machine = readMembership(home)?.self
  if (machine === undefined) throw new UserError(`${home.root} is not a host of a region with several`)
  void mirrorEtcd(home, signal, say)
  let elected: Leadership | undefined
  void keepUpEtcd({ home, isActive: () => elected?.isHeld ?? false, say }, signal)
  const renewElsewhere = startLeaseThread(home, (error) =>
    say(`manager: the thread for its lease has failed: ${messageOf(error)}`),
  )
  await preloadRegion()
  const standby = new StandbyHistories(home, say)
  standby.start()
  const leadership = await Leadership.acquire({
    ...{ etcd: openEtcd(home), machine, signal, renewElsewhere },
    timeouts: () => hostTimeouts(home.root),
    onWaiting: (reason) => say(`manager: standing by, as ${reason}`),
    onLost: (reason) => {
      say(`${machine} is no longer the active manager: ${reason}`)
      process.exit(1)
    },
  })
  elected = leadership
  try {
    await lead(settings, leadership, standby, signal, say)
  } finally {
    await leadership.resign()
  }
}
