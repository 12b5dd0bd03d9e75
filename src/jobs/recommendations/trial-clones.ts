/** Temporary clones on which statements are measured. Users do not see them, and they run on the host of the control plane. */
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { failsToStart } from '../../cluster/decisions/start-failures.ts'
import type { ExaminedInstance } from '../../host/interface/advice-operations.ts'
import { ownedBy } from '../../records/accounts/owner.ts'
import { type ClusterRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { inheritedFrom, withVersion } from '../../records/clusters/inherited.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../records/settings/defaults.ts'
import type { StorageKeys } from '../../services/keys/storage-keys.ts'
import { UserError } from '../../system/user-error.ts'
import { type ExportClusters, removeTemporaryClusters } from '../exports/region-exports.ts'

export interface CloneDependencies {
  readonly store: ControlStore
  readonly clusters: ExportClusters
  readonly storageKeys: Pick<StorageKeys, 'copy'>
}

export interface Clone {
  readonly machine: string
  readonly instance: ExaminedInstance
}

const PREFIX = 'trial-'
/** A clone recovers first, as after a crash. */
const START_MS_MAX = 300_000
const CHECK_MS = 250

/** Deletes all clones, also those that an earlier region has left. */
export const removeClones = (dependencies: CloneDependencies): void => removeTemporaryClusters(dependencies, PREFIX)

/** The clone has the present parameter groups of its source, as these decide about plans, and the default class. */
async function createClone(
  dependencies: CloneDependencies,
  source: ClusterRecord,
  timeMs: number | null,
): Promise<string> {
  const { store, clusters, storageKeys } = dependencies
  const name = PREFIX + randomBytes(8).toString('hex')
  const { port, parameterGroup } = source.settings
  const settings = { ...defaultClusterSettings(source, port), parameterGroup }
  const storageKey = await storageKeys.copy(source)
  const spec = { ...inheritedFrom(source), ...ownedBy(source.account), name, settings, storageKey, zones: null }
  await clusters.atRestorePoint(source.name, timeMs, (point) =>
    store.transaction(() => {
      const clone = withVersion({ ...spec, isTemporary: true as const }, point)
      const defaults = defaultInstanceSettings(clone)
      const writer = point.engineVersion === undefined ? store.instance(source.writer ?? '') : undefined
      const own = { ...defaults, parameterGroup: (writer?.settings ?? defaults).parameterGroup }
      clusters.createClusterFrom(clone, point)
      clusters.createInstance({ name: `${name}-1`, cluster: name, zone: null, settings: own })
    }),
  )
  return `${name}-1`
}

/** @returns the machine of the instance */
async function untilAvailable(
  { store, clusters }: CloneDependencies,
  name: string,
  signal: AbortSignal,
): Promise<string> {
  for (const lateMs = performance.now() + START_MS_MAX; ; await pause(CHECK_MS, undefined, { signal })) {
    const instance = store.instance(name)
    if (instance === undefined) throw new UserError('the clone was deleted')
    if (clusters.isAvailable(instance)) return machineOf(instance)
    if (failsToStart(instance) || performance.now() > lateMs)
      throw new UserError(
        `the clone does not start: ${instance.failure ?? clusters.failingStep(instance)?.message ?? 'it takes too long'}`,
      )
  }
}

/** One call at a time. @param timeMs null: the present */
export async function withClone<T>(
  dependencies: CloneDependencies,
  {
    source,
    timeMs,
    signal,
  }: { readonly source: ClusterRecord; readonly timeMs: number | null; readonly signal: AbortSignal },
  use: (clone: Clone) => Promise<T>,
): Promise<T> {
  try {
    signal.throwIfAborted()
    const name = await createClone(dependencies, source, timeMs)
    const machine = await untilAvailable(dependencies, name, signal)
    return await use({ machine, instance: { name, engine: source.engine, port: source.settings.port } })
  } finally {
    removeClones(dependencies)
  }
}
