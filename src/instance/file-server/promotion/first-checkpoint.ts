/**
 * The time from a promotion in place to the end of the engine's first checkpoint. The volume stays recoverable from the previous
 * writer's last checkpoint: it keeps that control file and its log, and does not get files of the reader that may be older.
 */
import type { PromotionPlan } from '../../../engine/interface/promotion-plan.ts'
import type { Eventual } from '../../../filesystem/interface/eventual.ts'
import type { FileOperations, Ino } from '../../../filesystem/interface/file-operations.ts'
import { FsError } from '../../../filesystem/interface/fs-error.ts'
import { readBytes } from '../../../filesystem/read-bytes.ts'
import { SerialQueue } from '../../../system/time/serial-queue.ts'
import { forEachAtOnce } from './at-once.ts'
import { type Carried, copyFile } from './carry-over.ts'
import type { DeferredPages } from './deferred-pages.ts'
import type { Pair } from './node-map.ts'

interface DeferredFile {
  readonly pair: Pair
  /** Keeps requests and the copy apart. */
  readonly queue: SerialQueue
}

export class FirstCheckpoint {
  readonly reader: FileOperations
  readonly #end = Promise.withResolvers<void>()
  /** Resolves when the volume has all files. */
  readonly ended = this.#end.promise
  readonly #volume: FileOperations
  readonly #plan: PromotionPlan
  readonly #neededLog: ReadonlySet<Ino>
  readonly #deferred = new Map<Ino, DeferredFile>()
  readonly #control: Pair
  readonly #pages: ReadonlyMap<Ino, DeferredPages>

  constructor(
    reader: FileOperations,
    volume: FileOperations,
    plan: PromotionPlan,
    { deferred, neededLog, pages }: Carried,
  ) {
    const control = deferred.get(plan.controlFile)
    if (control === undefined || neededLog.size === 0) throw new Error('the control file or the log is missing')
    this.reader = reader
    this.#volume = volume
    this.#plan = plan
    this.#neededLog = neededLog
    this.#control = control
    this.#pages = pages
    for (const pair of deferred.values()) this.#deferred.set(pair.reader.ino, { pair, queue: new SerialQueue() })
  }

  pagesOf(node: Ino): DeferredPages | undefined {
    return this.#pages.get(node)
  }

  async #storePages(): Promise<void> {
    for (const pages of this.#pages.values()) await pages.storeAll()
  }

  isDeferred(node: Ino): boolean {
    return this.#deferred.has(node)
  }

  /** A standby removes the log before a checkpoint that it has replayed, and that the volume's control file may not name. */
  checkChange(inode: Ino | undefined): void {
    if (inode !== undefined && this.#neededLog.has(inode))
      throw new FsError('EPERM', 'the log is needed until the first checkpoint')
  }

  /** Runs an operation on the content of a deferred file, wherever that is by its turn. */
  use<T>(node: Ino, operation: (files: FileOperations, file: Ino) => Eventual<T>): Promise<T> {
    const { pair, queue } = this.#deferred.get(node)!
    return queue.run(() =>
      this.isDeferred(node) ? operation(this.reader, node) : operation(this.#volume, pair.volume.ino),
    )
  }

  write(node: Ino, offset: number, bytes: Uint8Array): Promise<number> {
    return this.use(node, async (files, file) => {
      const count = await files.write(file, offset, bytes)
      if (node === this.#control.reader.ino && files === this.reader) await this.#storeControl()
      return count
    })
  }

  async #storeControl(): Promise<void> {
    const { reader, volume } = this.#control
    const written = await readBytes(this.reader, reader.ino, 0, this.reader.getattr(reader.ino).size)
    const stored = this.#plan.storedControl(Buffer.from(written))
    if (stored === undefined) return
    if (stored !== 'checkpoint') {
      await this.#volume.write(volume.ino, 0, stored)
      // The engine is promoted, and no longer needs the CPU for that. After an error, the checkpoint tries again.
      return void this.#storePages().catch(() => {})
    }
    // The engine cannot begin another file of its log meanwhile.
    await this.#storePages()
    const others = [...this.#deferred.values()].filter(({ pair }) => pair !== this.#control)
    await forEachAtOnce(others, ({ pair, queue }) => queue.run(() => this.#store(pair)))
    await this.#store(this.#control)
    this.#end.resolve()
  }

  async #store(pair: Pair): Promise<void> {
    const { ino, generation } = pair.volume
    // Opening it keeps its inode number from being reused during the copy.
    if (this.#exists(ino, generation)) {
      await this.#volume.open(ino)
      await copyFile(this.reader, this.#volume, pair)
      await this.#volume.release(ino)
    }
    this.#deferred.delete(pair.reader.ino)
  }

  #exists(inode: Ino, generation: number): boolean {
    try {
      return this.#volume.getattr(inode).generation === generation
    } catch (error) {
      if (error instanceof FsError && error.code === 'ENOENT') return false
      throw error
    }
  }
}
