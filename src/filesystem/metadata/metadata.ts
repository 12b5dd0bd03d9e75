/**
 * All metadata of a file system, which is kept in memory, and the only way to change it: `transact`. What an operation
 * changes is appended to the device as one mini-transaction, or rolled back.
 */
import type { BlockDevice } from '../interface/block-device.ts'
import type { Eventual } from '../interface/eventual.ts'
import type { Timestamp } from '../interface/file-operations.ts'
import { FsError, toFsError } from '../interface/fs-error.ts'
import { ExtentTable } from './extent-table.ts'
import { FreeSpace } from './free-space.ts'
import type { Inode } from './inode.ts'
import { InodeTable } from './inode-table.ts'
import {
  allowSharing,
  allowsSharing,
  CHUNK_BYTES,
  type Superblock,
  TABLE_SIZES_AT,
  TableOwner,
  VERSION_AT,
  writeTableSizes,
} from './layout.ts'
import { MetadataTable } from './metadata-table.ts'
import { NameTable } from './name-table.ts'
import { type MetadataBlock, Transaction } from './transaction.ts'

export class Metadata {
  readonly device: BlockDevice
  readonly now: () => Timestamp
  readonly superblock: Superblock
  readonly freeSpace = new FreeSpace()
  readonly extents: ExtentTable
  readonly inodes: InodeTable
  readonly names: NameTable
  readonly #root: MetadataBlock
  readonly blocksPerChunk: number

  /** @param root the block with the superblock, as read from the device */
  constructor(device: BlockDevice, superblock: Superblock, root: MetadataBlock, now: () => Timestamp) {
    const { blockBytes } = superblock
    this.device = device
    this.superblock = superblock
    this.now = now
    this.#root = root
    this.blocksPerChunk = CHUNK_BYTES / blockBytes
    const grow = (transaction: Transaction, table: MetadataTable) => this.#growTable(transaction, table)
    this.extents = new ExtentTable(new MetadataTable(TableOwner.EXTENTS, blockBytes), this.freeSpace, grow)
    this.inodes = new InodeTable(new MetadataTable(TableOwner.INODES, blockBytes), grow)
    this.names = new NameTable(new MetadataTable(TableOwner.NAMES, blockBytes), grow)
  }

  get blockBytes(): number {
    return this.superblock.blockBytes
  }

  get tables(): readonly MetadataTable[] {
    return [this.names.table, this.inodes.table, this.extents.table]
  }

  #growTable(transaction: Transaction, table: MetadataTable): void {
    const { nextChunk } = table
    if (table.extents.physical(nextChunk) === undefined) {
      this.extents.allocate(transaction, table, nextChunk, nextChunk + 1, 1)
    }
    table.grow(transaction)
    transaction.willEdit(this.#root, TABLE_SIZES_AT.offset, TABLE_SIZES_AT.length)
    writeTableSizes(this.#root.view, {
      names: this.names.table.blocks.length,
      inodes: this.inodes.table.blocks.length,
      extents: this.extents.table.blocks.length,
    })
  }

  /** Whether files may share chunks. */
  get allowsSharing(): boolean {
    return allowsSharing(this.#root.view)
  }

  /** Call it before chunks are shared: earlier programs, which know only version 1, then refuse the file system. */
  allowSharing(transaction: Transaction): void {
    if (this.allowsSharing) return
    transaction.willEdit(this.#root, VERSION_AT.offset, VERSION_AT.length)
    allowSharing(this.#root.view)
  }

  /** @throws FsError ENOENT */
  inode(number: number): Inode {
    const inode = this.inodes.get(number)
    if (inode === undefined) throw new FsError('ENOENT', `there is no inode ${number}`)
    return inode
  }

  /**
   * Runs `operation` as one mini-transaction. When it throws, nothing has changed. When the device is not ready (no space
   * in the log, a new protection group), its changes are rolled back, and it runs again later on the metadata as it is then.
   * @param onAccepted as in `BlockDevice.append`
   */
  transact<T>(operation: (transaction: Transaction) => T, onAccepted?: () => void): Eventual<T> {
    if (this.device.readOnly) throw new FsError('EROFS', 'the file system is read-only')
    const transaction = new Transaction()
    let ready: Promise<void>
    try {
      const result = operation(transaction)
      const appended = this.#append(transaction, onAccepted)
      if (!(appended instanceof Promise)) {
        transaction.commit()
        return result
      }
      ready = appended
    } catch (error) {
      transaction.rollBack()
      throw toFsError(error)
    }
    transaction.rollBack()
    return ready.then(
      () => this.transact(operation, onAccepted),
      (error: unknown) => {
        throw toFsError(error)
      },
    )
  }

  /** @returns a promise if the device is not ready */
  #append(transaction: Transaction, onAccepted: (() => void) | undefined): unknown {
    const { device } = this
    const changes = transaction.changes()
    if (changes.length === 0) return undefined
    return transaction.changesMetadata && device.appendMergeable !== undefined
      ? device.appendMergeable(changes, onAccepted)
      : device.append(changes, onAccepted)
  }

  /** Resolves when everything that was changed before the call is durable. @throws FsError */
  async sync(): Promise<void> {
    try {
      await this.device.sync()
    } catch (error) {
      throw toFsError(error)
    }
  }
}
