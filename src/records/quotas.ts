/** AWS's quotas. */

/** Per region. */
export const CLUSTERS_MAX = 40
/** Per region. */
export const MANUAL_SNAPSHOTS_MAX = 100
/** In progress, per region. */
export const EXPORTS_MAX = 5
/** One writer and fifteen readers. */
export const CLUSTER_INSTANCES_MAX = 16
export const CLUSTER_READERS_MAX = CLUSTER_INSTANCES_MAX - 1
