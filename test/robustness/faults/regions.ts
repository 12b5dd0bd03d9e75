/** Three ways to lose one of three regions, and three to partition it from the others. */

import { signal } from '../../../src/system/process/processes.ts'
import { REGION_NAMES, type RegionName, type ThreeRegions } from '../../support/global/three-regions.ts'
import { whenWeEnd } from '../../support/harness/child-processes.ts'
import type { Fault } from '../scenario.ts'
import type { WitnessedDatabase } from '../topologies/witnessed-database.ts'

const ROLES = ['primary', 'secondary', 'witness'] as const

export interface RegionFaultRecord {
  readonly role: (typeof ROLES)[number]
  /** Whether a primary is sure to acknowledge commits that it cannot ship. */
  readonly strandsCommits: boolean
}

const othersThan = (name: RegionName): RegionName[] => REGION_NAMES.filter((each) => each !== name)

/** Each begins a fault, and returns the function that heals it. */
const KINDS = {
  'loses power': async (regions, name) => {
    regions.isolate(name, 'silent')
    await regions.powerOff(name)
    return () => {
      regions.heal()
      return regions.up(name)
    }
  },
  'loses its region process': async (regions, name) => {
    regions.kill(name)
    return () => regions.up(name)
  },
  // Engines, file servers and storage continue, so only the kernel can end a writer.
  'is frozen': async (regions, name) => {
    const status = await regions.home(name).status()
    const pids = [status.pid, status.agentPid, ...status.instances.map(({ pid }) => pid)].filter((pid) => pid !== null)
    const thaw = (): void => {
      for (const pid of pids) signal(pid, 'SIGCONT')
      forget()
    }
    const forget = whenWeEnd(thaw)
    for (const pid of pids) signal(pid, 'SIGSTOP')
    return thaw
  },
  'is cut off': async (regions, name) => {
    regions.isolate(name, 'silent')
    return () => regions.heal()
  },
  'cannot send': async (regions, name) => {
    for (const other of othersThan(name)) regions.mute(name, other)
    return () => regions.heal()
  },
  'cannot receive': async (regions, name) => {
    for (const other of othersThan(name)) regions.mute(other, name)
    return () => regions.heal()
  },
} satisfies Record<string, (regions: ThreeRegions, name: RegionName) => Promise<() => unknown>>

type Kind = keyof typeof KINDS

export const regionFault = (
  role: RegionFaultRecord['role'],
  kind: Kind,
): Fault<WitnessedDatabase, RegionFaultRecord> => ({
  name: `the ${role} ${kind}`,
  inject: async (world) => ({
    role,
    strandsCommits: kind === 'is frozen' || kind === 'is cut off' || kind === 'cannot send',
    heal: await KINDS[kind](world.regions, world.regionOf(role)),
  }),
})

export const EVERY_REGION_FAULT = Object.keys(KINDS).flatMap((kind) =>
  ROLES.map((role) => regionFault(role, kind as Kind)),
)
