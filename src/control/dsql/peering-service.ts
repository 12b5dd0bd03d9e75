/** Loads the code for DSQL clusters in two regions when this region first has such a cluster, or is asked about one. */
import { isFullPair } from '../../link/interface/paired-region.ts'
import type { PairingUse } from '../../link/interface/region-links.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { journalPeering, peeringId } from '../../records/clusters/dsql-peering.ts'
import { ADD_WITNESS, DESCRIBE_PEER } from './peering-requests.ts'
import type { RegionPeering, RegionPeeringDependencies } from './region-peering.ts'

const isPeering = ({ dsql, witnessOf }: ClusterRecord): boolean =>
  dsql?.multiRegion !== undefined || witnessOf !== undefined

export class PeeringService {
  readonly #dependencies: RegionPeeringDependencies
  #loading: Promise<RegionPeering> | undefined
  #peering: RegionPeering | undefined
  #isRunning = false

  constructor(dependencies: RegionPeeringDependencies) {
    this.#dependencies = dependencies
    const { links, store } = dependencies
    links.serve(DESCRIBE_PEER, async (identifier, caller) => (await this.load()).describe(identifier, caller))
    links.serve(ADD_WITNESS, async (request, caller) => (await this.load()).addWitness(request, caller))
    links.admitTunnels((tunnel, caller) =>
      store.clusters().some((cluster) => {
        const peering = journalPeering(cluster, dependencies.region)
        if (peering === undefined || peeringId(peering) !== tunnel) return false
        const isPeer = peering.peers.some(({ region }) => region === caller.name)
        // Only the two peers run each other's transactions.
        return isPeer ? cluster.witnessOf !== undefined || isFullPair(caller) : peering.witnessRegion === caller.name
      }),
    )
    links.beforeRemoval((region) =>
      store.clusters().flatMap(({ name, stage, dsql, witnessOf }): PairingUse[] => {
        // A region that is lost must not keep its witness for ever.
        const witnessed = links.isReachable(region)
          ? witnessOf?.peers.find((each) => each.region === region)
          : undefined
        if (witnessed !== undefined)
          return [{ what: `the witness of DSQL cluster ${witnessed.identifier}`, needs: 'witness' }]
        const { peer, witnessRegion, isLeaving = true } = dsql?.multiRegion ?? {}
        const isUsed = stage !== 'deleting' && !isLeaving && [peer?.region, witnessRegion].includes(region)
        return isUsed ? [{ what: `DSQL cluster ${name}`, needs: witnessRegion === region ? 'witness' : 'full' }] : []
      }),
    )
  }

  /** undefined until it is needed. */
  get loaded(): RegionPeering | undefined {
    return this.#peering
  }

  load(): Promise<RegionPeering> {
    this.#loading ??= import('./region-peering.ts').then(({ RegionPeering }) => {
      this.#peering = new RegionPeering(this.#dependencies)
      if (this.#isRunning) this.#peering.start()
      return this.#peering
    })
    return this.#loading
  }

  start(): void {
    this.#isRunning = true
    if (this.#peering !== undefined) this.#peering.start()
    else if (this.#dependencies.store.clusters().some(isPeering)) void this.load()
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await this.#peering?.stop()
  }
}
