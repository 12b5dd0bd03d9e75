/** The part of a cluster's record that says whether its data still has the replication of its origin (docs/spec/cluster.md#copies). */
import type { DataOrigin, Detached } from '../../engine/interface/detachment.ts'
import { type VolumeId, volumeName } from '../../protocol/lsn.ts'

export type Detachment =
  /** Every writer is told to detach the data, until one reports `id`. */
  | { readonly is: 'pending'; readonly id: string }
  | { readonly is: 'done'; readonly stopped: Detached['stopped'] }
  /** The cluster became the primary by a switchover, with this volume. */
  | { readonly is: 'waived'; readonly volume: VolumeId }

export const pendingDetachment = (volume: VolumeId, nowMs: number): Detachment => ({
  is: 'pending',
  id: `${volumeName(volume)}-${nowMs}`,
})

/** @returns what a writer has to know about the data; undefined: it is the cluster's own */
export function dataOrigin(cluster: {
  readonly volume: VolumeId
  readonly detachment?: Detachment
}): DataOrigin | undefined {
  const { detachment, volume } = cluster
  if (detachment?.is === 'pending') return { is: 'copy', id: detachment.id }
  return detachment?.is === 'waived' && detachment.volume === volume ? { is: 'switchover' } : undefined
}
