/** The continuous backup of one volume in a backup store. `archive-objects.ts` describes its objects. */
import { parseJson, record } from '../../system/text/json-fields.ts'
import type { Repository, SealedObject } from '../repository/repository.ts'
import { parseSnapshotContents, type SnapshotContents } from '../snapshots/snapshot-contents.ts'
import { StoreError } from '../stores/store-error.ts'
import { type ArchiveObject, type ArchivePoint, formatObjectName, parseObjectName } from './archive-objects.ts'

const FORMAT = 1

export class VolumeArchive {
  readonly repository: Repository
  /** `vol-0a1b2c3d` */
  readonly volume: string

  constructor(repository: Repository, volume: string) {
    this.repository = repository
    this.volume = volume
  }

  /** @param prefix the beginning of the names that are wanted */
  async list(prefix?: string): Promise<readonly ArchiveObject[]> {
    const names = await this.repository.listArchived(this.volume, prefix)
    return names.map(parseObjectName).filter((object) => object !== undefined)
  }

  /** An object to be stored. Its content must never be stored under another name of the same kind and point. */
  seal(object: ArchiveObject, content: Uint8Array): Promise<SealedObject> {
    return this.repository.sealArchived(this.volume, formatObjectName(object), content)
  }

  sealJson(object: ArchiveObject, value: object): Promise<SealedObject> {
    return this.seal(object, Buffer.from(JSON.stringify({ format: FORMAT, ...value })))
  }

  /** @throws StoreError `NotFound`, `Corrupt` */
  read(object: ArchiveObject): Promise<Uint8Array> {
    return this.repository.readArchived(this.volume, formatObjectName(object))
  }

  /** @throws StoreError `NotFound`, `Corrupt` */
  async readJson(object: ArchiveObject): Promise<Readonly<Record<string, unknown>>> {
    const name = formatObjectName(object)
    const value = record(parseJson(Buffer.from(await this.read(object)).toString(), name), name)
    if (value.format !== FORMAT)
      throw new StoreError('Corrupt', `${name} has format ${value.format}: use a newer version of Borealis`)
    return value
  }

  /** All blocks at a point that has a base. @throws StoreError `NotFound`, `Corrupt` */
  async readBase(point: ArchivePoint): Promise<SnapshotContents> {
    return parseSnapshotContents((await this.readJson({ kind: 'base', point })).contents, 'base.contents')
  }

  delete(objects: readonly ArchiveObject[]): Promise<void> {
    return this.repository.deleteArchived(this.volume, objects.map(formatObjectName))
  }
}
