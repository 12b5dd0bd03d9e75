/** Counts the failed attempts of each cluster's backups, since this control plane has started. */

export const FAILURE_KINDS = ['log', 'gap', 'base', 'snapshot', 'check', 'verify', 'expiry'] as const

export type FailureKind = (typeof FAILURE_KINDS)[number]

export class BackupFailures {
  /** The counts by the resource id of the cluster. */
  readonly #counts = new Map<string, Map<FailureKind, number>>()

  count({ resourceId }: { readonly resourceId: string }, kind: FailureKind): void {
    const counts = this.#counts.getOrInsertComputed(resourceId, () => new Map())
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
  }

  /** Counts a rejection of `work`, and passes it on. */
  async counting<T>(cluster: { readonly resourceId: string }, kind: FailureKind, work: Promise<T>): Promise<T> {
    try {
      return await work
    } catch (error) {
      this.count(cluster, kind)
      throw error
    }
  }

  /** Returns all kinds, as Prometheus misses the first increase of a counter that did not exist before. */
  of(resourceId: string): [FailureKind, number][] {
    return FAILURE_KINDS.map((kind) => [kind, this.#counts.get(resourceId)?.get(kind) ?? 0])
  }

  /** Forgets the clusters that were deleted. */
  keepOnly(exists: (resourceId: string) => boolean): void {
    for (const resourceId of this.#counts.keys()) if (!exists(resourceId)) this.#counts.delete(resourceId)
  }
}
