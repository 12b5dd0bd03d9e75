/** Decides what to do next with the process of one zone on one machine. Pure. */
import type { ZoneNode, ZoneStatus } from '../../host/interface/host-agent.ts'

export type ZoneStep =
  /** Starts the process, or lets the agent adopt it. */
  | 'start'
  /** Restarts the process because it lacks a node. */
  | 'extend'
  /** Restarts the process without discarded nodes. This can wait. */
  | 'reduce'
  | 'stop'
  /** Deletes the folders of the discarded nodes. */
  | 'delete'

/**
 * @param wanted the nodes that the process should have
 * @param discarded the nodes whose folders should be deleted. Other nodes that are not wanted stay until the next start.
 * @param reported undefined when there is no process
 */
export function nextZoneStep(
  wanted: readonly ZoneNode[],
  discarded: readonly ZoneNode[],
  reported: ZoneStatus | undefined,
): ZoneStep | undefined {
  // On a single host, a new node may have the name of a removed one that still runs at its old address.
  const has = ({ node, address }: ZoneNode): boolean =>
    reported?.nodes.some((each) => each.node === node && each.address === address) === true
  if (wanted.length === 0) {
    if (reported !== undefined) return 'stop'
  } else {
    if (reported === undefined || reported.nodes.length === 0) return 'start'
    // An earlier manager may have ended in the middle of a restart.
    if (reported.state === 'stopping' || !wanted.every(has)) return 'extend'
    if (discarded.some(has)) return 'reduce'
    // The agent does not know the nodes of a process that it is adopting.
    if (reported.state !== 'running') return undefined
  }
  return discarded.length > 0 ? 'delete' : undefined
}
