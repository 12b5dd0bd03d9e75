/** Restores a continuous backup into a temporary cluster on the host of the control plane, and lets its engine check it. */

import { findGap } from '../../backup/archive/archive-check.ts'
import { findChains, lastPoint } from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { completeRestore } from '../../backup/snapshots/snapshot-restore.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { isStuck } from '../../cluster/decisions/start-failures.ts'
import type { FailingStep } from '../../cluster/reconcile/cluster-loop.ts'
import type { InstanceHosts } from '../../host/interface/host-agent.ts'
import { volumeName } from '../../protocol/lsn.ts'
import { type ClusterRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { inheritedFrom } from '../../records/clusters/inherited.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../records/settings/defaults.ts'
import type { StorageKeys } from '../../services/keys/storage-keys.ts'
import { randomId } from '../../system/crypto/random-id.ts'
import { unlessAborted } from '../../system/time/unless-aborted.ts'
import { within } from '../../system/time/within.ts'
import { UserError } from '../../system/user-error.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { uploadedTimes } from '../archives/restorable-time.ts'
import { describeArchived } from '../archives/stored-archives.ts'
import { type ExportClusters, removeTemporaryClusters } from '../exports/region-exports.ts'
import type { ArchiveRecord } from '../snapshots/archive-records.ts'
import type { BackupStores } from '../snapshots/backup-stores.ts'
import type { SnapshotCluster } from '../snapshots/snapshot.ts'
import type { PassedVerification } from './verification-records.ts'

export interface CopyDependencies {
  readonly store: ControlStore
  readonly stores: BackupStores
  readonly volumes: Volumes
  readonly hosts: Pick<InstanceHosts, 'agentOn'>
  readonly storageKeys: Pick<StorageKeys, 'generate'>
  readonly clusters: ExportClusters & {
    readonly loops: { failingStep(cluster: string, instance: string): FailingStep | undefined }
  }
}

export interface CopyRequest {
  readonly source: ClusterRecord
  readonly archive: ArchiveRecord
  /** Ends the work with its reason, also while a request gets no response. */
  readonly signal: AbortSignal
  readonly say: (line: string) => void
}

const PREFIX = 'verify-'
const NAME_CHARS = 12
const CHECK_MS = 250
/** The download of an engine may fail a few times. */
const STEP_FAILING_MS_MAX = 300_000

export const isRestoredCopy = (cluster: Pick<ClusterRecord, 'name' | 'isTemporary'> | undefined): boolean =>
  cluster?.isTemporary === true && cluster.name.startsWith(PREFIX)

/** Deletes all copies, also those that an earlier control plane has left. */
export const removeCopies = (dependencies: CopyDependencies): void => removeTemporaryClusters(dependencies, PREFIX)

const nextChange = ({ loops }: ExportClusters): Promise<void> => within(CHECK_MS, loops.nextChange())

/** @throws StoreError, also if the store has less than the region has uploaded */
async function readArchive({ stores }: CopyDependencies, record: ArchiveRecord) {
  const archive = new VolumeArchive(await stores.readable(record.store), volumeName(record.volume))
  const chains = findChains(await archive.list())
  const chain = chains.at(-1)
  if (chain === undefined) throw new StoreError('NotFound', 'the backup store has no base backup of the cluster')
  // Only the latest state is verified.
  const uploaded = uploadedTimes(record, Date.now())
  const gap = findGap(chains, uploaded && { ...uploaded, fromMs: uploaded.untilMs })
  if (gap !== undefined) throw gap
  const dataMs = lastPoint(chain).timeMs
  return { dataMs, described: await describeArchived(archive) }
}

/** The copy has the parameters in the backup. It belongs to the first account, and uses none of its owner's groups and roles. */
async function createCopy(
  dependencies: CopyDependencies,
  { source, archive, signal }: CopyRequest,
  described: SnapshotCluster,
): Promise<string> {
  const { clusters, storageKeys } = dependencies
  const { kmsKey } = source.storageKey ?? {}
  const storageKey = kmsKey === undefined ? null : await unlessAborted(signal, storageKeys.generate(kmsKey))
  const values = (described.parameterGroup?.values ?? []).map(({ name, value }) => [name, value])
  const settings = {
    ...defaultClusterSettings(described, described.settings.port),
    parameterValues: Object.fromEntries(values),
  }
  const name = PREFIX + randomId(NAME_CHARS)
  const origin = { snapshot: described.name, id: volumeName(archive.volume), store: archive.store, foreign: null }
  clusters.createClusterFrom(
    { ...inheritedFrom(described), name, settings, storageKey, zones: null, isTemporary: true },
    null,
    { ...origin, archive: { timeMs: null }, hasData: true },
  )
  return name
}

/** Downloads everything before the start, unlike a user's restore: the engine would not read all objects, nor say which is corrupt. */
export async function restoreVolume(
  { store, clusters, volumes }: Pick<CopyDependencies, 'store' | 'clusters' | 'volumes'>,
  name: string,
  signal: AbortSignal,
): Promise<ClusterRecord> {
  for (; ; await nextChange(clusters)) {
    signal.throwIfAborted()
    const copy = store.cluster(name)
    if (copy === undefined) throw new UserError('the restored cluster was deleted')
    if (copy.stage === 'live') {
      const isWanted = (): boolean => !signal.aborted
      await unlessAborted(signal, completeRestore(volumes, copy.volume, isWanted))
      return copy
    }
    const failing = clusters.loops.failingStep(name, '')
    if (failing !== undefined) throw failing.cause
  }
}

async function startInstance({ store, clusters }: CopyDependencies, copy: ClusterRecord, signal: AbortSignal) {
  const name = `${copy.name}-1`
  clusters.createInstance({ name, cluster: copy.name, zone: null, settings: defaultInstanceSettings(copy) })
  for (; ; await nextChange(clusters)) {
    signal.throwIfAborted()
    const instance = store.instance(name)
    if (instance === undefined) throw new UserError('the restored cluster was deleted')
    if (clusters.isAvailable(instance)) return instance
    const step = clusters.failingStep(instance)
    const isFailing = step !== undefined && performance.now() - step.sinceMs > STEP_FAILING_MS_MAX
    if (isFailing || isStuck(instance))
      throw new UserError(`the restored cluster does not start: ${isFailing ? step.message : instance.failure}`)
  }
}

/** One call at a time. @throws StoreError for a backup that cannot be read; Error with any other reason */
export async function restoreAndCheck(
  dependencies: CopyDependencies,
  request: CopyRequest,
): Promise<PassedVerification> {
  const { archive, signal, say } = request
  const startedMs = performance.now()
  const elapsedMs = (): number => Math.round(performance.now() - startedMs)
  try {
    say('restoring from the backup store')
    const { dataMs, described } = await unlessAborted(signal, readArchive(dependencies, archive))
    const copy = await restoreVolume(dependencies, await createCopy(dependencies, request, described), signal)
    say('starting the engine')
    const instance = await startInstance(dependencies, copy, signal)
    const restoreMs = elapsedMs()
    say('checking tables and indexes')
    const examined = { name: instance.name, engine: copy.engine, port: copy.settings.port }
    const agent = dependencies.hosts.agentOn(machineOf(instance))
    const { tables, problems } = await unlessAborted(signal, agent.request('checkIntegrity', examined))
    if (problems.length > 0) throw new UserError(`the engine has found corruption: ${problems.join('; ')}`)
    return { endedMs: Date.now(), durationMs: elapsedMs(), restoreMs, dataMs, tables }
  } finally {
    removeCopies(dependencies)
  }
}
