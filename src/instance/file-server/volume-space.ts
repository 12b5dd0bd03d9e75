/** Checks whether the storage nodes of a volume have free space, so that tables stop growing before writes have to wait. */
import type { SpaceLevel } from '../../protocol/calls.ts'
import { type GroupConfig, writeQuorum } from '../../protocol/group.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import { gather } from '../../volume/nodes/gather.ts'
import type { NodeClient } from '../../volume/nodes/node-client.ts'

/** Filling the space that a node reserves for its log takes longer. */
const CHECK_MS = 1000

/**
 * Whether a write quorum of every protection group has space for more data.
 * @param levels by address. A node without a level, for example of an earlier version, counts as one that has space.
 */
export function hasFreeSpace(groups: Iterable<GroupConfig>, levels: ReadonlyMap<string, SpaceLevel>): boolean {
  const hasSpace = (address: string | undefined): boolean => {
    const level = address === undefined ? undefined : levels.get(address)
    return level !== 'no-growth' && level !== 'full'
  }
  if (levels.keys().every(hasSpace)) return true
  for (const config of groups)
    if (!isSatisfied(writeQuorum(config), (member) => hasSpace(config.members[member]?.address))) return false
  return true
}

export interface WatchedVolume {
  readonly client: NodeClient
  groups(): readonly GroupConfig[]
  /** The last LSN that was assigned. While it does not change, the nodes need not be asked. */
  position(): number
}

export class VolumeSpaceWatch {
  readonly #volume: WatchedVolume
  readonly #onChange: (hasSpace: boolean) => void
  readonly #levels = new Map<string, SpaceLevel>()
  readonly #timer: NodeJS.Timeout
  #position = -1
  #hasSpace = true
  #isAsking = false

  /** @param onChange called when the volume runs out of space, and when it has space again */
  constructor(volume: WatchedVolume, onChange: (hasSpace: boolean) => void) {
    this.#volume = volume
    this.#onChange = onChange
    this.#timer = setInterval(() => void this.check(), CHECK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  async check(): Promise<void> {
    const position = this.#volume.position()
    if (this.#isAsking || (this.#hasSpace && position === this.#position)) return
    this.#isAsking = true
    this.#position = position
    const groups = this.#volume.groups()
    const addresses = new Set(groups.flatMap(({ members }) => members.map(({ address }) => address)))
    // A node that does not answer keeps its last level.
    const { answers } = await gather(
      [...addresses],
      async (address) => (await this.#volume.client.call(address, 'space', {}, CHECK_MS)).value.level,
      () => false,
    )
    this.#isAsking = false
    for (const [address, level] of answers) this.#levels.set(address, level)
    const now = hasFreeSpace(groups, this.#levels)
    if (now === this.#hasSpace) return
    this.#hasSpace = now
    this.#onChange(now)
  }
}
