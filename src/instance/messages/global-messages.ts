/** The state of a global database, as the region sends it to the instances of a member with each topology. */
import type { GlobalStatus } from '../../engine/interface/global-database.ts'
import { integer, list, record } from '../../system/text/json-fields.ts'

export interface GlobalUpdate {
  readonly status: GlobalStatus
  /**
   * A secondary has all commits before this time of the region's clock. null: no secondary has confirmed anything since the
   * region started. Missing if there is no secondary to wait for.
   */
  readonly replicatedMs?: number | null
}

/** Checks what the supervisor uses itself, and ignores fields of later versions. @throws SystemError `InvalidField` */
export function globalField(value: unknown, path: string): GlobalUpdate {
  const { status, replicatedMs } = record(value, path)
  const { clusters, instances } = record(status, `${path}.status`)
  list(clusters, `${path}.status.clusters`, record)
  list(instances, `${path}.status.instances`, record)
  const update = { status: status as GlobalStatus }
  if (replicatedMs === undefined) return update
  return { ...update, replicatedMs: replicatedMs === null ? null : integer(replicatedMs, `${path}.replicatedMs`, 0) }
}
