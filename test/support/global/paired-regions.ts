/** Two regions in temporary homes, paired through a relay that delays, cuts and limits. */
import { NetworkRelay } from '../faults/network-relay.ts'
import { RegionHome } from '../region/region-home.ts'
import { freePort } from '../storage/process-fleet.ts'

export const EAST = 'local-1'
export const WEST = 'local-2'

export interface PairedRegionsOptions {
  /** Arguments of `borealis up` in both regions. Default: no demo cluster. */
  readonly upArguments?: readonly string[]
  /** Further variables of both regions, such as `BOREALIS_KEPT_LOG_MIB`. */
  readonly environment?: NodeJS.ProcessEnv
  /** Further variables of one region. */
  readonly environmentOf?: (region: string, home: RegionHome) => NodeJS.ProcessEnv
  readonly roundTripMs?: number
}

/** Runs a command that must succeed. @returns its output */
export const succeeds = (home: RegionHome, ...args: readonly string[]) => home.succeeds(...args)

/** Pairs two running regions. All their connections go through the relay. */
export async function pairThrough(relay: NetworkRelay, inviting: RegionHome, joining: RegionHome): Promise<void> {
  const [first, second] = [await freePort(), await freePort()]
  const options = async (own: number, other: number): Promise<string[]> => [
    ...['--port', `${own}`],
    ...['--advertise', `127.0.0.1:${await relay.forward(own, other)}`],
  ]
  const invited = await succeeds(inviting, 'region', 'invite', ...(await options(first, second)))
  const token = /borealis-region1-\S+/.exec(invited)?.[0] ?? ''
  await succeeds(joining, 'region', 'join', token, ...(await options(second, first)))
}

export class PairedRegions implements AsyncDisposable {
  /** The region `EAST`. */
  readonly east: RegionHome
  /** The region `WEST`. */
  readonly west: RegionHome
  readonly relay = new NetworkRelay()

  constructor(east: RegionHome, west: RegionHome) {
    this.east = east
    this.west = west
  }

  static async start(options: PairedRegionsOptions = {}): Promise<PairedRegions> {
    const { upArguments = ['--no-demo'], environment, environmentOf, roundTripMs = 0 } = options
    const regions = new PairedRegions(await RegionHome.make(upArguments), await RegionHome.make(upArguments))
    const { east, west, relay } = regions
    Object.assign(east.environment, environment, environmentOf?.(EAST, east), { BOREALIS_REGION: EAST })
    Object.assign(west.environment, environment, environmentOf?.(WEST, west), { BOREALIS_REGION: WEST })
    relay.roundTripMs = roundTripMs
    try {
      const started = await Promise.allSettled([east.up(), west.up()])
      for (const each of started) if (each.status === 'rejected') throw each.reason
      await pairThrough(relay, east, west)
      return regions
    } catch (error) {
      await regions[Symbol.asyncDispose]()
      throw error
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.east[Symbol.asyncDispose](), this.west[Symbol.asyncDispose]()])
    this.relay[Symbol.dispose]()
  }
}
