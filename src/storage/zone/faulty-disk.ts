/**
 * A disk with injected faults (`node-faults.ts`): slow operations, and failing ones. They fail like those of a real disk: a read
 * returns nothing, and a write may have reached the disk or not. After a failed sync or durable write, all later ones of that
 * file fail as well (`real-file.ts`).
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type Disk, type DiskFile, tryRead } from '../disk/disk.ts'
import type { FaultBoard } from './node-faults.ts'

export interface FaultDependencies {
  /** Ms since 1970. */
  now(): number
  /** Returns a number in [0, 1). */
  random(): number
  /** Blocks the thread, as a slow disk does. */
  sleep(ms: number): void
}

/** The probability that a failed write was executed nevertheless. */
const DONE_CHANCE = 0.5

/** Delayed reads of a file that are remembered, as the page cache would keep their bytes. */
const ARRIVALS_MAX = 4096

const failure = (path: string): VolumeError => new VolumeError('Corrupt', `${path}: injected disk failure`)

class Faults {
  readonly #board: FaultBoard
  readonly #dependencies: FaultDependencies

  constructor(board: FaultBoard, dependencies: FaultDependencies) {
    this.#board = board
    this.#dependencies = dependencies
  }

  /** Called before each operation. @returns whether it has to fail */
  strikes(): boolean {
    const delayMs = this.#delayMs()
    if (delayMs > 0) this.#dependencies.sleep(delayMs)
    return this.fails()
  }

  fails(): boolean {
    const percent = this.#board.failing(this.#dependencies.now)
    return percent > 0 && this.#dependencies.random() * 100 < percent
  }

  #delayMs(): number {
    const { now, random } = this.#dependencies
    const slow = this.#board.slow(now)
    return slow !== undefined && random() * 100 < slow.percent ? slow.msMin + random() * (slow.msMax - slow.msMin) : 0
  }

  /** Delays a read without blocking. @param arrivals when the reads of a file end, by offset */
  hasArrived(arrivals: Map<number, number>, offset: number): boolean {
    const { now } = this.#dependencies
    const isSlow = this.#board.slow(now) !== undefined
    if (arrivals.size > (isSlow ? ARRIVALS_MAX : 0)) arrivals.clear()
    return !isSlow || arrivals.getOrInsertComputed(offset, () => now() + this.#delayMs()) <= now()
  }

  read<T>(path: string, work: () => T): T {
    if (this.strikes()) throw failure(path)
    return work()
  }

  write(path: string, work: () => void): void {
    if (this.strikes()) this.fail(path, work)
    work()
  }

  fail(path: string, work: () => void): never {
    if (this.#dependencies.random() < DONE_CHANCE) work()
    throw failure(path)
  }
}

export class FaultyDisk implements Disk {
  readonly #disk: Disk
  readonly #faults: Faults

  constructor(disk: Disk, board: FaultBoard, dependencies: FaultDependencies) {
    this.#disk = disk
    this.#faults = new Faults(board, dependencies)
  }

  list(folder: string): string[] {
    return this.#faults.read(folder, () => this.#disk.list(folder))
  }

  makeFolder(folder: string): void {
    this.#faults.write(folder, () => this.#disk.makeFolder(folder))
  }

  create(path: string): DiskFile {
    return this.#opened(this.#faults.read(path, () => this.#disk.create(path)))
  }

  open(path: string): DiskFile {
    return this.#opened(this.#faults.read(path, () => this.#disk.open(path)))
  }

  #opened(file: DiskFile): DiskFile {
    return new FaultyFile(file, this.#faults)
  }

  exists(path: string): boolean {
    return this.#disk.exists(path)
  }

  rename(from: string, to: string): void {
    this.#faults.write(from, () => this.#disk.rename(from, to))
  }

  remove(path: string): void {
    this.#faults.write(path, () => this.#disk.remove(path))
  }

  removeFolder(folder: string): void {
    this.#faults.write(folder, () => this.#disk.removeFolder(folder))
  }

  syncFolder(folder: string): void {
    this.#faults.write(folder, () => this.#disk.syncFolder(folder))
  }

  freeBytes(): number {
    return this.#disk.freeBytes()
  }
}

class FaultyFile implements DiskFile {
  readonly path: string
  readonly #file: DiskFile
  readonly #faults: Faults
  readonly #arrivals = new Map<number, number>()
  #hasLost = false

  constructor(file: DiskFile, faults: Faults) {
    this.path = file.path
    this.#file = file
    this.#faults = faults
  }

  size(): number {
    return this.#file.size()
  }

  read(offset: number, length: number, into?: Uint8Array): Uint8Array {
    const isLoaded = this.#arrivals.has(offset) && this.#faults.hasArrived(this.#arrivals, offset)
    if (isLoaded ? this.#faults.fails() : this.#faults.strikes()) throw failure(this.path)
    return this.#file.read(offset, length, into)
  }

  tryRead(offset: number, length: number, into: Uint8Array): Uint8Array | undefined {
    // The real disk works during the delay.
    const bytes = tryRead(this.#file, offset, length, into)
    if (!this.#faults.hasArrived(this.#arrivals, offset)) return undefined
    if (this.#faults.fails()) throw failure(this.path)
    return bytes
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#faults.write(this.path, () => this.#file.write(offset, bytes))
  }

  /** Hot path: a node's log. */
  writeDurable(offset: number, bytes: Uint8Array): void {
    this.#durably(() => this.#file.writeDurable(offset, bytes))
  }

  allocate(length: number): void {
    this.#durably(() => this.#file.allocate(length))
  }

  reallocate(): void {
    this.#durably(() => this.#file.reallocate())
  }

  sync(): void {
    this.#durably(() => this.#file.sync())
  }

  close(): void {
    this.#file.close()
  }

  #durably(work: () => void): void {
    if (this.#hasLost) throw failure(this.path)
    if (this.#faults.strikes()) {
      this.#hasLost = true
      this.#faults.fail(this.path, work)
    }
    work()
  }
}
