/** Reads and changes the records of volumes and protection groups in the registry. */
import { VolumeError } from '../../protocol/errors.ts'
import type { GroupConfig } from '../../protocol/group.ts'
import { type GroupIndex, parseVolumeName, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import { groupKey, type Registry, restoreKey, update, volumeKey } from '../registry/registry.ts'
import { formatGroupRecord, parseGroupRecord } from './group-record.ts'
import { formatVolumeRecord, parseVolumeRecord, type VolumeRecord } from './volume-record.ts'

/** A record with a version, by which one can tell which of two records is newer. */
export interface Versioned<T> {
  readonly record: T
  readonly version: number
}

interface RecordFormat<T> {
  readonly parse: (json: string) => T
  readonly format: (record: T) => string
}

const VOLUME: RecordFormat<VolumeRecord> = { parse: parseVolumeRecord, format: formatVolumeRecord }
const GROUP: RecordFormat<GroupConfig> = { parse: parseGroupRecord, format: formatGroupRecord }

/** @throws VolumeError `NotFound` */
async function read<T>(
  registry: Registry,
  key: string,
  form: RecordFormat<T>,
  known?: Versioned<T>,
): Promise<Versioned<T>> {
  const cell = await registry.get(key)
  if (cell === undefined) throw new VolumeError('NotFound', `the registry has no ${key}`)
  if (cell.version === known?.version) return known
  return { record: form.parse(cell.value), version: cell.version }
}

/** @throws VolumeError `AlreadyExists` */
async function create<T>(registry: Registry, key: string, form: RecordFormat<T>, record: T): Promise<void> {
  if (await registry.cas(key, 0, form.format(record))) return
  throw new VolumeError('AlreadyExists', `the registry already has ${key}`)
}

async function change<T>(
  registry: Registry,
  key: string,
  form: RecordFormat<T>,
  next: (record: T) => T,
): Promise<Versioned<T>> {
  let changed: T | undefined
  const version = await update(registry, key, (value) => {
    if (value === undefined) throw new VolumeError('NotFound', `the registry has no ${key}`)
    const present = form.parse(value)
    changed = next(present)
    return changed === present ? value : form.format(changed)
  })
  return { record: changed as T, version }
}

/** @param known an earlier result, which is returned if it is still current: a large record takes milliseconds to parse */
export const readVolume = (
  registry: Registry,
  id: VolumeId,
  known?: Versioned<VolumeRecord>,
): Promise<Versioned<VolumeRecord>> => read(registry, volumeKey(id), VOLUME, known)

/** @throws VolumeError `Conflict` while the volume is being restored: only its writer knows which blocks are missing */
export async function checkRestored(registry: Registry, id: VolumeId): Promise<void> {
  if ((await registry.get(restoreKey(id))) !== undefined)
    throw new VolumeError('Conflict', `${volumeName(id)} is still being restored: try again later`)
}

/** The IDs of all volumes, including branches. */
export async function listVolumes(registry: Registry): Promise<VolumeId[]> {
  const keys = await registry.list('volume/')
  return keys.map((key) => parseVolumeName(key.slice('volume/'.length))).filter((id) => id !== undefined)
}

export const createVolume = (registry: Registry, volume: VolumeRecord): Promise<void> =>
  create(registry, volumeKey(volume.id), VOLUME, volume)

/**
 * @param next a function of `volume-changes.ts` or `volume-retention.ts`; may be called several times
 * @returns the record as changed by this call, with a version as returned by `update`
 * @throws VolumeError `NotFound`, `Conflict`, and errors of `next`
 */
export const changeVolume = (
  registry: Registry,
  id: VolumeId,
  next: (volume: VolumeRecord) => VolumeRecord,
): Promise<Versioned<VolumeRecord>> => change(registry, volumeKey(id), VOLUME, next)

export const readGroup = (
  registry: Registry,
  placement: VolumeId,
  group: GroupIndex,
): Promise<Versioned<GroupConfig>> => read(registry, groupKey(placement, group), GROUP)

export const createGroup = (registry: Registry, placement: VolumeId, config: GroupConfig): Promise<void> =>
  create(registry, groupKey(placement, config.group), GROUP, config)

export const changeGroup = (
  registry: Registry,
  placement: VolumeId,
  group: GroupIndex,
  next: (config: GroupConfig) => GroupConfig,
): Promise<Versioned<GroupConfig>> => change(registry, groupKey(placement, group), GROUP, next)
