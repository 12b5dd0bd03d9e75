/** The real job that carries out the states of a secondary, on the records of a simulated region. */
import { stateAfter } from '../../src/cluster/decisions/decision.ts'
import type { SecondaryDecision } from '../../src/cluster/decisions/secondary.ts'
import { RegionSecondaries, type RegionSecondariesOptions } from '../../src/jobs/secondaries/region-secondaries.ts'
import { VolumeError } from '../../src/protocol/errors.ts'
import type { VolumeId } from '../../src/protocol/lsn.ts'
import type { BranchPoint, ClusterRecord } from '../../src/records/clusters/cluster-records.ts'
import { observationOf, reportOf, seenInstance } from '../../test/support/fakes/cluster-records.ts'
import { SimFollower } from './follower.ts'
import { GEOMETRY } from './model-volume.ts'
import type { SimRegion } from './region.ts'
import type { SimProcess } from './timeline.ts'

/** The name of the writer instance of every cluster. */
export const WRITER = 'writer'

function optionsOf(region: SimRegion, process: SimProcess): RegionSecondariesOptions {
  const { records, run } = region
  const cluster = (name: string) => (process.isUp && name === region.name ? records.cluster : undefined)
  const { volumes } = process
  // The job creates volumes with the blocks of a real database.
  const create = (_: unknown, id: VolumeId) => volumes.create(GEOMETRY, id)
  const options = {
    store: {
      ...{ cluster, clusterById: cluster, instance: () => undefined, instancesOf: () => [] },
      clusters: () => [cluster(region.name) ?? []].flat(),
      transaction: (body: () => unknown) => body(),
    },
    volumes: new Proxy(volumes, {
      get: (_, name) => (name === 'create' ? create : Reflect.get(volumes, name).bind(volumes)),
    }),
    observer: {
      observe: () => {
        const isSeen = ['opening', 'running', 'stopping'].includes(region.writer?.phase ?? '')
        return observationOf(isSeen ? [seenInstance(reportOf(WRITER))] : [])
      },
    },
    clusters: {
      createClusterFrom: (_: unknown, { volume, lsn }: BranchPoint) => records.unshipped.push({ volume, lsn }),
      createInstance: () => {},
    },
    storageKeys: { copy: async () => null },
    reconfigure: () => {},
    provideKey: async () => {},
    startFollower: (async (request, onReport) => {
      region.follower = new SimFollower(region, request, onReport)
      if (!process.isUp) region.follower.kill()
      return region.follower
    }) satisfies RegionSecondariesOptions['startFollower'],
    logError: (what: string, error: unknown) => {
      run.timeline.trace.line(region.name, `${what}: ${error}`)
      if (!(error instanceof VolumeError) || error.family === 'invariant') run.timeline.fail(error)
    },
  }
  // The rest is only used to store decisions.
  return options as unknown as RegionSecondariesOptions
}

export class SecondaryJob extends RegionSecondaries {
  readonly #region: SimRegion
  readonly #onDecision: () => void

  constructor(region: SimRegion, process: SimProcess, onDecision: () => void) {
    super(optionsOf(region, process))
    this.#region = region
    this.#onDecision = onDecision
  }

  protected override decide(cluster: ClusterRecord, decision: SecondaryDecision): void {
    const { name, records, run } = this.#region
    const after = stateAfter({ cluster, instances: [] }, decision, Date.now()).cluster
    // The plan of the cluster would choose a writer.
    records.cluster = after.secondary === undefined ? { ...after, writer: WRITER } : after
    if (decision.kind !== 'source-described') {
      run.timeline.trace.line(name, `decides ${JSON.stringify(decision)}`)
      run.noteDecision(decision)
    }
    this.handleChange(name)
    this.#onDecision()
  }
}
