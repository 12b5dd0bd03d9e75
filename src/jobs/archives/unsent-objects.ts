/**
 * Objects that wait in the home until the backup store has them. So a store that does not answer delays no commit and loses no
 * history, until they take too much space. Each volume has its own queue.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { type ArchiveObject, type ArchivePoint, parseObjectName } from '../../backup/archive/archive-objects.ts'
import type { SealedObject } from '../../backup/repository/repository.ts'
import { FolderStore } from '../../backup/stores/folder-store.ts'
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { parseVolumeName, type VolumeId } from '../../protocol/lsn.ts'
import { sizeText } from '../../system/text/size-text.ts'
import { forEachInSlices } from '../../system/time/time-slices.ts'

/** The log of an hour at 1 MiB a second. */
const BYTES_MAX = 4 * 2 ** 30
/** Short queues may exceed the limit by this share, so that the backlog of one volume does not cost the others their log. */
const RESERVE_SHARE = 1 / 4
/** The size of a short queue, as a share of the limit: several full pieces. */
const SHORT_QUEUE_SHARE = 1 / 64

export interface UnsentObject {
  readonly key: string
  readonly bytes: number
  /** Undefined for a file that is in the folder of no volume. */
  readonly volume: VolumeId | undefined
  /** Undefined for a file that an interrupted write has left behind. */
  readonly object: ArchiveObject | undefined
}

interface Queue {
  /** Objects by key, oldest first; never empty. */
  readonly objects: Map<string, UnsentObject>
  bytes: number
}

function describe(key: string, bytes: number): UnsentObject {
  const [, , volume = '', name = ''] = key.split('/')
  return { key, bytes, volume: parseVolumeName(volume), object: parseObjectName(name) }
}

export class UnsentObjects {
  readonly store: ObjectStore
  readonly #bytesMax: number
  /** Queues in the order of their turns. */
  readonly #queues = new Map<VolumeId | undefined, Queue>()
  #bytes = 0

  /** @param store has no objects yet */
  constructor(store: ObjectStore, bytesMax = BYTES_MAX) {
    this.store = store
    this.#bytesMax = bytesMax
  }

  /** @param freeBytesMin space on the disk that is left for databases */
  static async open(folder: string, freeBytesMin: number): Promise<UnsentObjects> {
    const unsent = new UnsentObjects(new FolderStore(folder, { isCreated: true, freeBytesMin }))
    const found: { readonly object: UnsentObject; readonly createdMs: number }[] = []
    await forEachInSlices(await Array.fromAsync(unsent.store.list('archives/')), (key) => {
      const { size, mtimeMs } = statSync(join(folder, key))
      found.push({ object: describe(key, size), createdMs: mtimeMs })
    })
    // Times of files are coarse, and clocks can be set back.
    const lsnOf = ({ object }: UnsentObject): number => object?.point.lsn ?? 0
    found.sort((a, b) => lsnOf(a.object) - lsnOf(b.object) || a.createdMs - b.createdMs)
    await forEachInSlices(found, ({ object }) => unsent.#enqueue(object))
    return unsent
  }

  #enqueue(object: UnsentObject): void {
    const queue = this.#queues.get(object.volume) ?? { objects: new Map(), bytes: 0 }
    if (queue.objects.has(object.key)) return
    this.#queues.set(object.volume, queue)
    queue.objects.set(object.key, object)
    queue.bytes += object.bytes
    this.#bytes += object.bytes
  }

  /** The oldest object of each volume, in the order of their turns. */
  *oldest(): Generator<UnsentObject> {
    for (const { objects } of this.#queues.values()) yield objects.values().next().value as UnsentObject
  }

  /** Gives all other volumes their turn first. */
  endTurn(volume: VolumeId | undefined): void {
    const queue = this.#queues.get(volume)
    if (this.#queues.delete(volume)) this.#queues.set(volume, queue as Queue)
  }

  /** Whether the log that ends at a point is waiting here. */
  hasLog(volume: VolumeId, { id }: ArchivePoint): boolean {
    const waiting = this.#queues.get(volume)?.objects.values()
    return waiting?.some(({ object }) => object?.kind === 'log' && object.point.id === id) ?? false
  }

  /** Whether new log of a volume would wait behind earlier log, or might find no space. */
  isBehind(volume: VolumeId): boolean {
    return this.#queues.has(volume) || this.#bytes > this.#bytesMax
  }

  /** @throws StoreError `Full` */
  async add({ key, bytes }: SealedObject): Promise<void> {
    const object = describe(key, bytes.length)
    const isShort = (this.#queues.get(object.volume)?.bytes ?? 0) + object.bytes <= this.#bytesMax * SHORT_QUEUE_SHARE
    if (this.#bytes + object.bytes > this.#bytesMax * (isShort ? 1 + RESERVE_SHARE : 1))
      throw new StoreError('Full', `${sizeText(this.#bytes)} of log wait for the backup store`)
    await this.store.create(key, bytes)
    this.#enqueue(object)
  }

  /** @throws StoreError */
  async remove({ key, bytes, volume }: UnsentObject): Promise<void> {
    await this.store.delete([key])
    const queue = this.#queues.get(volume)
    if (queue?.objects.delete(key) !== true) return
    queue.bytes -= bytes
    this.#bytes -= bytes
    if (queue.objects.size === 0) this.#queues.delete(volume)
  }

  /** @throws StoreError */
  async removeAll(): Promise<void> {
    for (const { objects } of this.#queues.values()) for (const object of objects.values()) await this.remove(object)
  }
}
