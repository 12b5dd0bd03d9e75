/** Applies the clusters in the values of the Helm chart. Only a change of the values changes a cluster, so other tools can manage it too. */
import { isDeepStrictEqual } from 'node:util'
import { engineNamed } from '../engine/engines.ts'
import { resolveVersion } from '../engine/versions/version-names.ts'
import { instanceClass } from '../instance/resources/instance-classes.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import {
  appliedClusters,
  createListedTable,
  type ListedCluster,
  putAppliedCluster,
} from '../records/clusters/listed-cluster-records.ts'
import { CLUSTER_NAME_RULE, isClusterName } from '../records/names/cluster-name.ts'
import { newInstanceSettings } from '../records/settings/defaults.ts'
import { UserError } from '../system/user-error.ts'
import { createInstances, emptyClusterSpec } from './new-clusters.ts'
import type { RegionControl } from './region-control.ts'

const classOf = (instanceClass: string | undefined) => (instanceClass === undefined ? {} : { instanceClass })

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
  if (database !== undefined && database !== (cluster.databaseName ?? kind.databases.defaultName))
    throw new UserError(`its first database cannot be changed to ${database}`)
  const buildOf = (name: string) => resolveVersion(kind, name).build
  // A major version alone stands for any of its builds.
  const key = version === undefined || version === buildOf(version).major ? 'major' : 'name'
  if (version !== undefined && buildOf(version)[key] !== buildOf(cluster.engineVersion)[key])
    throw new UserError(`it runs ${cluster.engineVersion}, not ${version}: the values do not upgrade a cluster`)
}

/** Applies the values that differ from `applied`. One that is missing leaves the cluster as it is. */
function change(control: RegionControl, cluster: ClusterRecord, listed: ListedCluster, applied?: ListedCluster): void {
  const { store } = control
  const { plane } = control.accounts.of(undefined)
  const { name, writer } = cluster
  const instances = store.instancesOf(name).filter(({ stage }) => stage !== 'deleting')
  const readers = instances.filter((each) => each.name !== writer).toSorted((a, b) => a.createdMs - b.createdMs)
  const wanted = (listed.readers === applied?.readers ? undefined : listed.readers) ?? readers.length
  const newClass = listed.class === applied?.class ? undefined : listed.class
  const removed = readers.slice(wanted)
  for (const each of instances) {
    if (removed.includes(each)) plane.deleteInstance(each.name)
    else if (newClass !== undefined && newClass !== each.settings.instanceClass)
      plane.modifyInstance(each.name, { instanceClass: newClass }, true)
  }
  const ofWriter = store.instance(writer ?? '')?.settings.instanceClass
  for (let [count, number] = [readers.length, 1]; count < wanted; number++) {
    const instance = `${name}-${number}`
    if (store.instance(instance) !== undefined) continue
    const settings = { ...newInstanceSettings(instance, cluster), ...classOf(listed.class ?? ofWriter) }
    plane.createInstance({ name: instance, cluster: name, zone: null, settings })
    count++
  }
}

/** @param defaultReaders for a new cluster @throws UserError, EngineError, ControlPlaneError */
export async function applyListedCluster(control: RegionControl, listed: ListedCluster, defaultReaders: number) {
  check(listed)
  const { name, engine, version: engineVersion, database: databaseName = null, readers = defaultReaders } = listed
  const { store } = control
  const { plane } = control.accounts.of(undefined)
  const applied = appliedClusters(store.database).find((each) => each.name === name)
  const commit = (work: () => void): void => {
    createListedTable(store.database)
    plane.transaction(() => {
      work()
      putAppliedCluster(store.database, listed)
    })
  }
  const cluster = store.cluster(name)
  if (cluster !== undefined) {
    checkSame(cluster, listed)
    if (!isDeepStrictEqual(listed, applied)) commit(() => change(control, cluster, listed, applied))
    return
  }
  // An empty cluster must not take the place of one that is being renamed or restored.
  if (applied !== undefined) throw new UserError('it was deleted or renamed: restore it, or remove it from the values')
  const spec = { ...(await emptyClusterSpec(control, { name, engine, engineVersion })), databaseName }
  commit(() => createInstances(plane, plane.createCluster(spec), 1 + readers, classOf(listed.class)))
}
