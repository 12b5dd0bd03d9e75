/** The storage nodes that a region runs, and which of them may get segments. Pure. */
import { type CopyCount, copyRules } from '../protocol/group.ts'
import type { FleetNode } from '../volume/fleet/placement.ts'
import type { ReplacedNodes } from '../volume/fleet/replaced-nodes.ts'

export const ZONES = ['a', 'b', 'c'] as const

export interface StorageLayout {
  /** Zones without nodes are missing. */
  readonly zones: readonly { readonly zone: string; readonly nodes: readonly string[] }[]
  /** Nodes that may get segments. The segments of all others are moved to them. */
  readonly ready: ReadonlySet<string>
  /** Registered nodes that have no segments and are not needed any more. */
  readonly unused: readonly string[]
}

/**
 * A region runs as many ready nodes as a protection group needs, and those that still have segments.
 * @param registered all nodes that the registry knows
 * @param used the names of all nodes that are members of a protection group
 * @param replaced new nodes get higher numbers than these
 */
export function planStorage(
  copies: CopyCount,
  registered: readonly Pick<FleetNode, 'node' | 'zone' | 'state'>[],
  used: ReadonlySet<string>,
  replaced: ReplacedNodes = new Map(),
): StorageLayout {
  const { zones: zoneCount, kinds } = copyRules(copies)
  const ready = new Set<string>()
  const unused: string[] = []
  const zones = ZONES.map((zone, i) => {
    const known = registered.filter((each) => each.zone === zone)
    const names = known.map(({ node }) => String(node))
    const count = i < zoneCount ? kinds.length : 0
    const kept = known.flatMap(({ node, state }) => (state === 'ready' ? [String(node)] : [])).sort()
    const chosen = kept.slice(0, count)
    for (let n = 1 + (replaced.get(zone) ?? 0); chosen.length < count; n++) {
      const name = `${zone}${n}`
      // A lost node is not registered any more, but may still be a member.
      if (!names.includes(name) && !used.has(name)) chosen.push(name)
    }
    for (const name of chosen) ready.add(name)
    // A group may just be choosing a ready node, so only nodes that were marked as draining before can be unused.
    const drained = known.filter(({ node, state }) => state === 'draining' && !used.has(node)).map(({ node }) => node)
    unused.push(...drained)
    const draining = names.filter((name) => !chosen.includes(name) && !drained.some((node) => node === name))
    return { zone, nodes: [...chosen, ...draining].sort() }
  })
  return { zones: zones.filter(({ nodes }) => nodes.length > 0), ready, unused }
}
