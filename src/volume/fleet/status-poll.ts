/** Polls the status of nodes. A node with a large volume sends only the segments that have changed; results have all. */
import type { NodeStatus } from '../../protocol/calls.ts'
import type { NodeClient } from '../nodes/node-client.ts'

/** Adds the omitted segments. @returns undefined if some were removed, as a status does not name those */
function completed(status: NodeStatus, previous: NodeStatus | undefined): NodeStatus | undefined {
  const volumes = status.volumes.map((each) => {
    const { volume, segments, segmentCount = segments.length } = each
    if (segments.length === segmentCount) return each
    const known = previous?.volumes.find((other) => other.volume === volume)?.segments ?? []
    const changed = new Set(segments.map(({ group }) => group))
    // The same array keeps its index (`findReport`).
    const all = changed.size === 0 ? known : known.filter(({ group }) => !changed.has(group)).concat(segments)
    return all.length === segmentCount ? { ...each, segments: all } : undefined
  })
  return volumes.every((each) => each !== undefined) ? { ...status, volumes } : undefined
}

export class StatusPoll {
  readonly #client: NodeClient
  readonly #latest = new Map<string, NodeStatus>()

  constructor(client: NodeClient) {
    this.#client = client
  }

  /** @throws VolumeError as `NodeClient.call` */
  async request(address: string): Promise<NodeStatus> {
    const previous = this.#latest.get(address)
    const { value } = await this.#client.call(address, 'status', previous?.cursor ? { since: previous.cursor } : {})
    const status = completed(value, previous) ?? (await this.#client.call(address, 'status', {})).value
    this.#latest.set(address, status)
    return status
  }

  /** Forgets the nodes that were removed. */
  keepOnly(addresses: readonly string[]): void {
    for (const address of this.#latest.keys()) if (!addresses.includes(address)) this.#latest.delete(address)
  }
}
