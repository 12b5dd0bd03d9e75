/** Applies the clusters in the values of the Helm chart. Only a change of the values changes a cluster, so other tools can manage it too. */
import { engineNamed } from '../engine/engines.ts'
import { resolveVersion } from '../engine/versions/version-names.ts'
import { instanceClass } from '../instance/resources/instance-classes.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import { CLUSTER_NAME_RULE, isClusterName } from '../records/names/cluster-name.ts'
import { newInstanceSettings } from '../records/settings/defaults.ts'
import { UserError } from '../system/user-error.ts'
import { createInstances, emptyClusterSpec } from './new-clusters.ts'
import type { RegionControl } from './region-control.ts'

export interface ListedCluster {
  readonly name: string
  /** `EngineKind.shortName` */
  readonly engine: string
  readonly version?: string
  readonly database?: string
  readonly readers: number
  readonly class?: string
}

const classOf = (listed: ListedCluster) => (listed.class === undefined ? {} : { instanceClass: listed.class })

/** @throws UserError, EngineError */
function check({ name, engine, database, class: className }: ListedCluster): void {
  if (!isClusterName(name)) throw new UserError(`its name must have ${CLUSTER_NAME_RULE}`)
  if (className !== undefined && instanceClass(className) === undefined)
    throw new UserError(`there is no instance class ${className}`)
  const { nameCharsMax, reservedNames } = engineNamed(engine).databases
  if (database === undefined) return
  if (!/^[a-z]\w*$/i.test(database) || database.length > nameCharsMax || reservedNames.includes(database.toLowerCase()))
    throw new UserError(`its database cannot have the name ${database}`)
}

/** @throws UserError for what the values cannot change */
function checkSame(cluster: ClusterRecord, { engine, version, database }: ListedCluster): void {
  const kind = engineNamed(engine)
  if (kind.name !== cluster.engine || cluster.account !== undefined || cluster.dsql !== undefined)
    throw new UserError('a cluster of another engine or account has its name')
  if (database !== undefined && database !== cluster.databaseName)
    throw new UserError(`its first database cannot be changed to ${database}`)
  const majorOf = (name: string) => resolveVersion(kind, name).build.major
  if (version !== undefined && majorOf(version) !== majorOf(cluster.engineVersion))
    throw new UserError(`it runs ${cluster.engineVersion}, not ${version}: the values do not upgrade a cluster`)
}

function change(
  { accounts, store }: RegionControl,
  cluster: ClusterRecord,
  listed: ListedCluster,
  applied?: ListedCluster,
) {
  const { plane } = accounts.of(undefined)
  const { name, writer } = cluster
  const instances = store.instancesOf(name).filter(({ stage }) => stage !== 'deleting')
  const readers = instances.filter((each) => each.name !== writer).toSorted((a, b) => a.createdMs - b.createdMs)
  const wanted = listed.readers === applied?.readers ? readers.length : listed.readers
  const removed = readers.slice(wanted)
  plane.transaction(() => {
    for (const each of removed) plane.deleteInstance(each.name)
    for (const each of instances)
      if (
        listed.class !== applied?.class &&
        !removed.includes(each) &&
        (listed.class ?? each.settings.instanceClass) !== each.settings.instanceClass
      )
        plane.modifyInstance(each.name, classOf(listed), true)
    for (let [count, number] = [readers.length, 1]; count < wanted; number++) {
      const instance = `${name}-${number}`
      if (store.instance(instance) !== undefined) continue
      const settings = { ...newInstanceSettings(instance, cluster), ...classOf(listed) }
      plane.createInstance({ name: instance, cluster: name, zone: null, settings })
      count++
    }
  })
}

/** @param applied its entry as it was last applied @throws UserError, EngineError, ControlPlaneError */
export async function applyListedCluster(
  control: RegionControl,
  listed: ListedCluster,
  applied: ListedCluster | undefined,
) {
  check(listed)
  const { name, engine, version: engineVersion, database = null, readers } = listed
  const cluster = control.store.cluster(name)
  if (cluster !== undefined) {
    checkSame(cluster, listed)
    if (readers !== applied?.readers || listed.class !== applied.class) change(control, cluster, listed, applied)
    return
  }
  // An empty cluster must not take the place of one that is being renamed or restored.
  if (applied !== undefined) throw new UserError('it was deleted or renamed: restore it, or remove it from the values')
  const { plane } = control.accounts.of(undefined)
  const spec = { ...(await emptyClusterSpec(control, { name, engine, engineVersion })), databaseName: database }
  plane.transaction(() => createInstances(plane, plane.createCluster(spec), 1 + readers, classOf(listed)))
}
