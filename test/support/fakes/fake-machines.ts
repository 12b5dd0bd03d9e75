/** The machines of a region whose agents a test provides. */
import type { HostAgent } from '../../../src/host/interface/host-agent.ts'
import { Machines } from '../../../src/host/machines.ts'
import { type Machine, SINGLE_MACHINE } from '../../../src/host/peers/machine.ts'

/** `host-1` for the index 0. */
export const machineAt = (index: number, zone: string): Machine => ({
  ...SINGLE_MACHINE,
  name: `host-${index + 1}`,
  zone,
})

/** @param agents those of `host-1`, `host-2`, ...; more can be added later @param zones of the machines that exist at first */
export function machinesWith(agents: readonly HostAgent[], zones: readonly string[] = ['a']): Machines {
  return new Machines({
    self: 'host-1',
    machines: zones.map((zone, index) => machineAt(index, zone)),
    connect: ({ name }) => agents[Number(name.slice('host-'.length)) - 1] as HostAgent,
  })
}
