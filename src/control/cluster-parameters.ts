/** Changes the parameters of a single cluster. A default group, or one that other clusters use, is copied first. */
import { checkParallelQuery } from '../cluster/parameters/parallel-query.ts'
import { deliverConfiguration } from '../cluster/reconcile/configuration-delivery.ts'
import { ownerOf } from '../records/accounts/owner.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import { refuse } from '../records/control-plane-error.ts'
import type { AccountDatabase } from '../records/database/account-database.ts'
import { recordEvent } from '../records/events/event-log.ts'
import { arnOf } from '../records/names/arn.ts'
import { PARAMETER_GROUPS_MAX } from '../records/quotas.ts'
import { parameterFamily } from '../records/resources/parameter-family.ts'
import {
  createParameterGroup,
  DEFAULT_GROUP,
  deleteParameterGroup,
  type ParameterValue,
  parameterGroups,
  parameterValues,
  resetParameters,
  setParameters,
} from '../records/resources/parameter-groups.ts'
import type { RegionControl } from './region-control.ts'

/** PostgreSQL tests some values with trial starts, which take seconds on a busy host. */
const CONFIRMATION_MS_MAX = 60_000

export interface ParameterChange {
  /** Checked values. */
  readonly set: readonly ParameterValue[]
  readonly reset: readonly string[]
  readonly needsReboot: boolean
}

/** Temporary clusters do not count: they inherit the group of their source for a few minutes, and have no clients. */
const isShared = (store: ControlStore, { resourceId, account, settings }: ClusterRecord): boolean =>
  settings.parameterGroup.startsWith(DEFAULT_GROUP) ||
  store
    .clusters()
    .filter((each) => each.resourceId !== resourceId && each.account === account && each.isTemporary !== true)
    .some((each) => each.settings.parameterGroup === settings.parameterGroup)

/** @returns the name of the copy */
function copyGroup(database: AccountDatabase, cluster: ClusterRecord): string {
  const [source, family] = [cluster.settings.parameterGroup, parameterFamily(cluster)]
  const taken = new Set(parameterGroups(database, 'cluster', []).map(({ name }) => name))
  if (taken.size >= PARAMETER_GROUPS_MAX)
    refuse(
      'ClusterQuota',
      `${cluster.name} needs its own cluster parameter group, but there are ${PARAMETER_GROUPS_MAX}: delete an unused one`,
    )
  const stem = `${cluster.name}-${family.replaceAll('.', '')}`
  let name = stem
  for (let i = 2; taken.has(name); i++) name = `${stem}-${i}`
  createParameterGroup(database, { kind: 'cluster', name, family, description: `Derived from ${source}` })
  setParameters(database, 'cluster', name, parameterValues(database, 'cluster', source).values())
  return name
}

const withGroup = (cluster: ClusterRecord, parameterGroup: string): ClusterRecord => ({
  ...cluster,
  settings: { ...cluster.settings, parameterGroup },
})

function storeValues(
  control: RegionControl,
  before: ClusterRecord,
  { set, reset, needsReboot }: ParameterChange,
): void {
  const { store } = control
  const owner = ownerOf(control, store.database, before)
  const { database } = owner
  const values = parameterValues(database, 'cluster', before.settings.parameterGroup)
  if (set.every(({ name, value }) => values.get(name)?.value === value) && !reset.some((name) => values.has(name)))
    return
  // The copy has the same values, so unlike another group it needs no reboot.
  const cluster = isShared(store, before) ? store.putCluster(withGroup(before, copyGroup(database, before))) : before
  const group = cluster.settings.parameterGroup
  setParameters(database, 'cluster', group, set)
  resetParameters(database, 'cluster', group, reset)
  checkParallelQuery(store, cluster)
  const source = { name: group, arn: arnOf(owner, 'cluster-pg', group) }
  for (const { name, value, applyMethod: method } of set)
    recordEvent(database, Date.now(), 'parameterChanged', source, { name, value, method })
  if (needsReboot) control.needReboot('cluster', store.instancesOf(cluster.name))
}

/**
 * Changes the records in one transaction. Call `deliverParameters` afterwards.
 * @returns a function that takes the change back, if an engine rejects it
 * @throws ControlPlaneError
 */
export function changeParameters(control: RegionControl, before: ClusterRecord, change: ParameterChange): () => void {
  const { store } = control
  const { plane } = control.accounts.of(before.account)
  const original = before.settings.parameterGroup
  const values = parameterValues(plane.database, 'cluster', original)
  const inSync = store.instancesOf(before.name).filter(({ pendingReboot }) => !pendingReboot.includes('cluster'))
  // An empty change is refused in the same states as any other.
  plane.modifyCluster(before.name, {}, false)
  store.transaction(() => storeValues(control, before, change))
  const { parameterGroup: changed } = store.cluster(before.name)?.settings ?? before.settings

  const undo = (cluster: ClusterRecord): void => {
    const names = [...change.set.map(({ name }) => name), ...change.reset]
    const exists = parameterGroups(plane.database, 'cluster', [parameterFamily(cluster)]).some(
      ({ name }) => name === original,
    )
    if (changed !== original && exists && !isShared(store, cluster)) {
      store.putCluster(withGroup(cluster, original))
      deleteParameterGroup(plane.database, 'cluster', changed)
    } else {
      resetParameters(plane.database, 'cluster', changed, names)
      setParameters(
        plane.database,
        'cluster',
        changed,
        names.flatMap((name) => values.get(name) ?? []),
      )
    }
    for (const each of store.instancesOf(cluster.name))
      if (inSync.some(({ resourceId, run }) => resourceId === each.resourceId && run === each.run))
        store.putInstance({ ...each, pendingReboot: each.pendingReboot.filter((kind) => kind !== 'cluster') })
  }
  return () => {
    const cluster = store.clusterById(before.resourceId)
    if (cluster?.settings.parameterGroup === changed) store.transaction(() => undo(cluster))
  }
}

/** @returns whether all available instances have confirmed their parameters in time */
export async function deliverParameters(control: RegionControl, cluster: string): Promise<boolean> {
  const signal = AbortSignal.timeout(CONFIRMATION_MS_MAX)
  try {
    await deliverConfiguration({ ...control.loopDependencies, loops: control.loops }, [cluster], signal)
    return true
  } catch (error) {
    if (error !== signal.reason) throw error
    return false
  }
}
