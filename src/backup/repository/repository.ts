/**
 * The backups of one region in a backup store:
 *
 *     data/REGION/ID         chunks of volumes, and indexes of chunks. ID depends on the content, so equal ones exist once
 *     snapshots/REGION/ID    a manifest for each snapshot. Without it, the snapshot does not exist
 *     archives/REGION/...    continuous backups of volumes (`archive/`)
 *     owners/REGION/...      which copy of the region may write (`repository-owner.ts`)
 *     records/REGION/...     the control plane's database, under another key (`region/backup/`)
 *     heartbeats/REGION/...  shows that the region runs
 *
 * Objects never change, except that damaged content is replaced by the same content. All are encrypted, except for owners and
 * heartbeats, which are empty.
 */
import { parseJson } from '../../system/text/json-fields.ts'
import type { ObjectStore } from '../stores/object-store.ts'
import { StoreError } from '../stores/store-error.ts'
import { ObjectSeal, type Seal } from './object-seal.ts'
import type { RecoveryKey } from './recovery-key.ts'

const SNAPSHOTS = 'snapshots/'
const ARCHIVES = 'archives/'

export interface SnapshotKey {
  /** The region that has created the snapshot: the unique part of its endpoints' names. */
  readonly region: string
  readonly id: string
}

/** The snapshots of all regions. Needs no recovery key. */
export async function listSnapshotKeys(store: ObjectStore): Promise<SnapshotKey[]> {
  const keys: SnapshotKey[] = []
  for await (const key of store.list(SNAPSHOTS)) {
    const [, region, id] = /^snapshots\/([a-z0-9]+)\/([a-z0-9]+)$/.exec(key) ?? []
    if (region !== undefined && id !== undefined) keys.push({ region, id })
  }
  return keys
}

/** An object as it is in the store. */
export interface SealedObject {
  readonly key: string
  readonly bytes: Uint8Array
}

export interface ArchiveKey {
  readonly region: string
  /** `vol-0a1b2c3d` */
  readonly volume: string
  readonly name: string
}

/** The objects of all archives, or of one region's. Needs no recovery key. */
export async function listArchiveKeys(store: ObjectStore, region?: string): Promise<ArchiveKey[]> {
  const keys: ArchiveKey[] = []
  for await (const key of store.list(region === undefined ? ARCHIVES : `${ARCHIVES}${region}/`)) {
    const [, owner, volume, name] = /^archives\/([a-z0-9]+)\/([a-z0-9-]+)\/([a-z0-9-]+)$/.exec(key) ?? []
    if (owner !== undefined && volume !== undefined && name !== undefined) keys.push({ region: owner, volume, name })
  }
  return keys
}

/** The ids of content. */
export type ContentIds = Set<string>

/** Objects that are deleted with one call. */
const DELETES_MAX = 1000

export class Repository {
  readonly store: ObjectStore
  readonly region: string
  readonly #seal: Seal

  /** @param key the simulator has a seal without encryption @throws StoreError `WrongKey` */
  constructor(store: ObjectStore, region: string, key: RecoveryKey | Seal) {
    this.store = store
    this.region = region
    this.#seal = typeof key === 'string' ? new ObjectSeal(key) : key
  }

  get #dataFolder(): string {
    return `data/${this.region}/`
  }

  // -------------------------------------------------------------- content

  async listContent(): Promise<ContentIds> {
    const ids: ContentIds = new Set()
    for await (const key of this.store.list(this.#dataFolder)) ids.add(key.slice(this.#dataFolder.length))
    return ids
  }

  /** @param present content that exists already; the result is added @returns its id */
  async writeContent(content: Uint8Array, present: ContentIds): Promise<string> {
    const id = this.#seal.idOf(content)
    if (!present.has(id)) {
      const key = this.#dataFolder + id
      await this.store.create(key, await this.#seal.seal(key, content))
      present.add(id)
    }
    return id
  }

  /**
   * Writes content to a store that is known to have damaged objects: reads the existing object, and replaces it if it is damaged.
   * @param intact content that was verified before; the result is added
   */
  async repairContent(content: Uint8Array, intact: ContentIds): Promise<string> {
    const id = this.#seal.idOf(content)
    if (intact.has(id)) return id
    const key = this.#dataFolder + id
    try {
      await this.readContent(id)
    } catch (error) {
      if (!(error instanceof StoreError) || (error.code !== 'Corrupt' && error.code !== 'NotFound')) throw error
      await this.store.replace(key, await this.#seal.seal(key, content))
    }
    intact.add(id)
    return id
  }

  /** @throws StoreError `NotFound`, `Corrupt` */
  async readContent(id: string): Promise<Uint8Array> {
    const key = this.#dataFolder + id
    const content = await this.#seal.open(key, await this.store.read(key))
    if (this.#seal.idOf(content) !== id) throw new StoreError('Corrupt', `${key} has the content of another object`)
    return content
  }

  // -------------------------------------------------------------- snapshots

  manifestKey(id: string): string {
    return `${SNAPSHOTS}${this.region}/${id}`
  }

  /** @param id lower-case letters and digits, never used before, except for the same snapshot */
  async writeManifest(id: string, manifest: object): Promise<void> {
    const key = this.manifestKey(id)
    await this.store.create(key, await this.#seal.seal(key, Buffer.from(JSON.stringify(manifest))))
  }

  /** @throws StoreError `NotFound`, `Corrupt` */
  async readManifest(id: string): Promise<unknown> {
    const key = this.manifestKey(id)
    return parseJson(Buffer.from(await this.#seal.open(key, await this.store.read(key))).toString(), key)
  }

  async listManifests(): Promise<string[]> {
    return (await listSnapshotKeys(this.store)).filter(({ region }) => region === this.region).map(({ id }) => id)
  }

  deleteManifest(id: string): Promise<void> {
    return this.store.delete([this.manifestKey(id)])
  }

  // -------------------------------------------------------------- archives

  archiveKey(volume: string, name: string): string {
    return `${ARCHIVES}${this.region}/${volume}/${name}`
  }

  async sealArchived(volume: string, name: string, content: Uint8Array): Promise<SealedObject> {
    const key = this.archiveKey(volume, name)
    return { key, bytes: await this.#seal.seal(key, content) }
  }

  /** @throws StoreError `NotFound`, `Corrupt` */
  async readArchived(volume: string, name: string): Promise<Uint8Array> {
    const key = this.archiveKey(volume, name)
    return this.#seal.open(key, await this.store.read(key))
  }

  async listArchived(volume: string, prefix = ''): Promise<string[]> {
    const folder = this.archiveKey(volume, '')
    const names: string[] = []
    for await (const key of this.store.list(folder + prefix)) names.push(key.slice(folder.length))
    return names
  }

  async deleteArchived(volume: string, names: readonly string[]): Promise<void> {
    for (let i = 0; i < names.length; i += DELETES_MAX)
      await this.store.delete(names.slice(i, i + DELETES_MAX).map((name) => this.archiveKey(volume, name)))
  }

  // -------------------------------------------------------------- unused content

  /**
   * Deletes all content that is not in `used`, also what interrupted uploads have left.
   * @param check called before each group of deletions; may throw to end
   */
  async deleteContentExcept(used: ReadonlySet<string>, check: () => Promise<void>): Promise<number> {
    const unused = [...(await this.listContent())].filter((id) => !used.has(id)).map((id) => this.#dataFolder + id)
    for (let i = 0; i < unused.length; i += DELETES_MAX) {
      await check()
      await this.store.delete(unused.slice(i, i + DELETES_MAX))
    }
    return unused.length
  }
}
