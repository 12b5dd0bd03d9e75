import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { Observation } from './availability.ts'

/** The desired and the observed state of all clusters, for code that follows their changes. */
export interface WatchedClusters {
  readonly store: ControlStore
  readonly observer: { observe(): Observation }
  /** @param listener gets the name of a cluster that may have changed or gone @returns a function that ends the calls */
  onChange(listener: (cluster: string) => void): () => void
}
