/** Powers off the writer's host under the load of the ledger test, and takes it back. */
import type { RegionStatus } from '../../src/region/status/region-status.ts'
import { pause, until } from '../../test/support/harness/waiting.ts'
import { startLedger } from '../../test/support/hosts/hosts-ledger.ts'
import { type HostsRegion, isComplete, type RegionHost } from '../../test/support/hosts/hosts-region.ts'
import { createHosts, type EngineName, processesOn, startRegion } from '../hosts/three-hosts.ts'
import { prepareFirstCommit } from './first-commit.ts'
import { followLogs, type LoggedLine } from './log-timeline.ts'

/** Where the active manager is, relative to the writer. */
export const PLACES = ['another host', 'the same host'] as const
export type ManagerPlace = (typeof PLACES)[number]

export const MEMORY_MIB = 256
/** A random wait of up to this time, so that losses fall anywhere between heartbeats. */
const JITTER_MS = 1000

export interface Loss {
  readonly place: ManagerPlace
  /** From the power loss until the next commit. */
  readonly outageMs: number
  /** The messages of the other hosts, with times since the power loss. */
  readonly timeline: readonly LoggedLine[]
}

const writerOf = ({ instances }: RegionStatus) => instances.find(({ role }) => role === 'writer')?.machine
const managerOf = ({ machines }: RegionStatus) => machines.find(({ manager }) => manager === 'active')?.name

/** Ends active managers until one is in the wanted place. @returns the writer's host */
async function placeManager(region: HostsRegion, place: ManagerPlace): Promise<RegionHost> {
  for (;;) {
    const status = await region.host(1).statusWhen('the region is complete', isComplete)
    const [writer, manager] = [region.host(writerOf(status)), region.host(managerOf(status))]
    if ((writer === manager) === (place === 'the same host')) return writer
    const pids = () => processesOn(manager.machine, /manager-main/)
    const [pid] = pids()
    if (pid === undefined) continue
    process.kill(pid, 'SIGTERM')
    await until('the manager has ended', () => !pids().includes(pid))
  }
}

/** Yields losses for as long as the caller wants them, with the manager in each place in turn. @throws if rows are lost */
export async function* loseHosts(engine: EngineName): AsyncGenerator<Loss> {
  await using region = await createHosts(MEMORY_MIB)
  await startRegion(region, engine, 1)
  const ledger = await startLedger(region.host(1))
  try {
    ledger.runOn(...region.others(region.host(1)))
    const firstCommit = await prepareFirstCommit(region.hosts)
    for (;;)
      for (const place of PLACES.toReversed()) {
        const lost = await placeManager(region, place)
        const others = region.others(lost)
        await ledger.progress(...region.hosts)
        await pause(Math.random() * JITTER_MS)
        const stopFollowing = followLogs(others)
        const lostMs = performance.now()
        // `powerOff` has frozen the host when it returns its promise.
        const [, committedMs] = await Promise.all([lost.machine.powerOff(), firstCommit(others)])
        const timeline = stopFollowing().map(({ atMs, text }) => ({ atMs: atMs - lostMs, text }))
        await ledger.check(others[0]!)
        yield { place, outageMs: committedMs - lostMs, timeline }
        await lost.machine.powerOn()
        await lost.up()
      }
  } catch (error) {
    console.error(region.logs())
    throw error
  } finally {
    await ledger.stop()
  }
}
