/** Asks hosts where new clusters and instances fit: their free ports, and what they have left. */

import { preferred } from '../../cluster/decisions/maintenance.ts'
import type { InstanceHosts } from '../../host/interface/host-agent.ts'
import { type InstanceRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { CandidateHost } from '../../services/auto-scaling/reader-placement.ts'
import { within } from '../../system/time/within.ts'
import { messageOf } from '../../system/user-error.ts'

/** The measurement takes a second. A request to an agent that is restarted would wait much longer. */
const ANSWER_MS_MAX = 5000
const NO_ANSWER = { problem: 'it does not respond' }

/** @param instances those of the cluster that gets the instance */
export function measureCandidates(
  hosts: InstanceHosts,
  instances: readonly InstanceRecord[],
): Promise<CandidateHost[]> {
  const measure = async (name: string) => {
    const headroom = hosts.headroomOf(name).catch((error: unknown) => ({ problem: messageOf(error) }))
    return (await within(ANSWER_MS_MAX, headroom, { ref: false })) ?? NO_ANSWER
  }
  const active = hosts.machines().filter(({ state }) => state === 'active')
  return Promise.all(
    preferred(active, (each) => each).map(async ({ name, contact }) => ({
      name,
      instances: instances.filter((each) => machineOf(each) === name).length,
      headroom: contact === 'answers' ? await measure(name) : NO_ANSWER,
    })),
  )
}

/** Chooses the port of a new cluster. @see HostOperations.allocateEnginePort */
export async function allocatePort(
  { hosts, store }: { readonly hosts: InstanceHosts; readonly store: ControlStore },
  port: number,
): Promise<number> {
  const machines = hosts.machines()
  const machine = machines.find(({ isLocal }) => isLocal) ?? machines.find(({ contact }) => contact === 'answers')
  if (machine === undefined) return port
  return hosts.agentOn(machine.name).request('allocateEnginePort', { port, taken: [...store.addresses()] })
}
