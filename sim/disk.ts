/**
 * A simulated disk with the faults of real ones: it loses unsynced data, tears and misdirects writes, flips bits, has
 * unreadable sectors, fills up and becomes slow. Its content survives crashes of the process. `mount` returns a `Disk`
 * for one run of the process, which has no effects after the crash.
 */
import { VolumeError } from '../src/protocol/errors.ts'
import type { Disk, DiskFile } from '../src/storage/disk/disk.ts'
import { type Damage, eachSector, Inode, SECTOR_BYTES } from './disk-file.ts'
import { DiskTree, Folder, partsOf } from './disk-tree.ts'
import type { Effects } from './effects.ts'
import type { Random } from './random.ts'

/** Duration of operations in microseconds. The defaults are those of a cloud SSD. */
export interface DiskCosts {
  readonly readUs: number
  readonly writeUs: number
  readonly syncUs: number
  readonly nameUs: number
  /** In addition, per KiB. */
  readonly perKibUs: number
}

export const SSD_COSTS: DiskCosts = { readUs: 57, writeUs: 3, syncUs: 110, nameUs: 10, perKibUs: 1 }

export interface DiskOptions {
  readonly capacityBytes: number
  readonly costs: DiskCosts
  /** Probability per write that the operating system writes back cached data or names. */
  readonly writeBackChance: number
  /**
   * The unit that the disk writes atomically. The hot log requires 4,096: with 512, a crash of all nodes at once may
   * leave each with a torn page that looks like damage.
   */
  readonly atomicBytes: 512 | 4096
}

export interface DamageReport extends Damage {
  readonly path: string
  /** Undoes the damage. Call it immediately or not at all. */
  undo(): void
}

/** `writeDurable` works on whole pages, as O_DIRECT does. */
const PAGE_BYTES = 4_096

export class SimDisk {
  tree = new DiskTree()
  readonly options: DiskOptions
  readonly #random: Random
  /** Multiplies all durations. 1 is a healthy disk. */
  slowdown = 1
  /** Space used by other programs, to simulate a full disk. */
  ballastBytes = 0
  /** Whether the next write that reaches the disk is misdirected. */
  #misdirect = false
  /** Saves the search of all files, which checks of the fault limits repeat often. */
  #mayHaveDamage = false

  constructor(random: Random, options: DiskOptions) {
    this.#random = random
    this.options = options
  }

  /** Returns the disk for one run of a process. @param spend advances the process's clock, in microseconds */
  mount(effects: Effects, spend: (us: number) => void): Disk {
    return new MountedDisk(this, effects, spend, this.#random)
  }

  /** Cancels a pending misdirected write. */
  cancelMisdirection(): void {
    this.#misdirect = false
  }

  /** Whether the next write will be misdirected. */
  get isMisdirecting(): boolean {
    return this.#misdirect
  }

  /** Cuts the power: unsynced data may be lost or torn. A crash of the process alone does not affect the disk. */
  losePower(): void {
    this.#misdirect = false
    this.tree.losePower(this.#random)
  }

  /** Replaces the disk by an empty one. */
  erase(): void {
    this.tree = new DiskTree()
  }

  usedBytes(): number {
    return this.tree.usedBytes()
  }

  freeBytes(): number {
    return Math.max(0, this.options.capacityBytes - this.ballastBytes - this.usedBytes())
  }

  /**
   * All damage that was neither overwritten durably nor removed durably.
   * @param counts selects files by path; the path is empty for a removed file that a power cut may restore
   */
  damage(counts: (path: string) => boolean = () => true): Damage[] {
    if (!this.#mayHaveDamage) return []
    const damaged = [...this.tree.reachable()].filter((inode) => inode.damage.length > 0)
    if (damaged.length === 0) return []
    const paths = new Map(this.tree.files().map(([path, inode]) => [inode, path]))
    return damaged.filter((inode) => counts(paths.get(inode) ?? '')).flatMap((inode) => [...inode.damage])
  }

  /** Flips a stored bit. @returns its position, or undefined if there is no suitable file */
  rot(chooses: (path: string) => boolean = () => true): DamageReport | undefined {
    return this.#damageFile(chooses, (inode) => {
      const offset = this.#random.below(inode.size)
      const mask = 1 << this.#random.below(8)
      return inode.rot(offset, mask) ? () => inode.undoDamage(mask) : undefined
    })
  }

  /** Makes a sector unreadable until it is written again. */
  makeUnreadable(chooses: (path: string) => boolean = () => true): DamageReport | undefined {
    return this.#damageFile(chooses, (inode) => {
      const sector = this.#random.below(Math.ceil(inode.size / SECTOR_BYTES))
      return inode.makeUnreadable(sector) ? () => inode.undoDamage(0) : undefined
    })
  }

  /** Misdirects the next write. */
  misdirectNext(): void {
    this.#misdirect = true
  }

  /** @param damage returns a function that undoes the damage, or undefined if nothing was damaged */
  #damageFile(
    chooses: (path: string) => boolean,
    damage: (inode: Inode) => (() => void) | undefined,
  ): DamageReport | undefined {
    this.#mayHaveDamage = true
    const files = this.tree.files().filter(([path, inode]) => inode.size > 0 && chooses(path))
    for (const [path, inode] of this.#random.shuffled(files)) {
      // Most of a preallocated file is unused, so try several positions.
      for (let attempt = 0; attempt < 4; attempt++) {
        const undo = damage(inode)
        if (undo !== undefined) return { ...(inode.damage.at(-1) as Damage), path, undo }
      }
    }
    return undefined
  }

  /** Writes cached sectors to the disk, or all of them to the wrong place if the write is misdirected. */
  flush(inode: Inode, sectors: readonly number[]): void {
    if (this.#misdirect && sectors.length > 0) {
      this.#misdirect = false
      this.#misdirectSectors(inode, sectors)
      return
    }
    for (const sector of sectors) inode.writeBack(sector)
  }

  #misdirectSectors(inode: Inode, sectors: readonly number[]): void {
    const first = (sectors[0] as number) * SECTOR_BYTES
    const last = ((sectors.at(-1) as number) + 1) * SECTOR_BYTES
    const bytes = inode.view(first, Math.min(last, inode.size)).slice()
    this.#mayHaveDamage = true
    inode.misplace(sectors)
    // To free space, the same file, or another file.
    const where = this.#random.weighted({ nowhere: 1, same: 2, other: 2 })
    if (where === 'nowhere') return
    const files = this.tree.files().filter(([, other]) => other.size > 0 && (where === 'same') === (other === inode))
    if (files.length === 0) return
    const [, target] = this.#random.pick(files)
    const sector = this.#random.below(Math.ceil(target.size / SECTOR_BYTES))
    // Not to the original position.
    if (target !== inode || sector * SECTOR_BYTES >= last || sector * SECTOR_BYTES + bytes.length <= first) {
      target.overwrite(sector * SECTOR_BYTES, bytes)
    }
  }
}

class MountedDisk implements Disk {
  readonly #disk: SimDisk
  readonly #effects: Effects
  readonly #spend: (us: number) => void
  readonly #random: Random

  constructor(disk: SimDisk, effects: Effects, spend: (us: number) => void, random: Random) {
    this.#disk = disk
    this.#effects = effects
    this.#spend = spend
    this.#random = random
  }

  list(folder: string): string[] {
    this.#effects.check('list')
    const node = this.#disk.tree.find(folder)
    return node instanceof Folder ? [...node.entries.keys()].sort() : []
  }

  exists(path: string): boolean {
    this.#effects.check('exists')
    return this.#disk.tree.find(path) !== undefined
  }

  freeBytes(): number {
    this.#effects.check('freeBytes')
    return this.#disk.freeBytes()
  }

  makeFolder(folder: string): void {
    const parts = partsOf(folder)
    const some = parts.slice(0, this.#random.below(parts.length + 1)).join('/')
    this.#name(
      `makeFolder ${folder}`,
      () => this.#disk.tree.makeFolder(folder),
      () => this.#disk.tree.makeFolder(some),
    )
  }

  create(path: string): DiskFile {
    return this.#open(
      path,
      this.#name(`create ${path}`, () => this.#disk.tree.createFile(path)),
    )
  }

  open(path: string): DiskFile {
    this.#effects.check('open')
    const node = this.#disk.tree.find(path)
    if (!(node instanceof Inode)) throw new VolumeError('NotFound', `no file ${path}`)
    this.spend(this.#disk.options.costs.nameUs)
    return this.#open(path, node)
  }

  #open(path: string, inode: Inode): DiskFile {
    return new MountedFile(path, inode, this.#disk, this, this.#effects, this.#random)
  }

  rename(from: string, to: string): void {
    this.#name(`rename ${from} ${to}`, () => this.#disk.tree.rename(from, to))
  }

  remove(path: string): void {
    this.#name(`remove ${path}`, () => this.#disk.tree.remove(path))
  }

  removeFolder(folder: string): void {
    const some = (): void => this.#disk.tree.removeFolder(folder, () => this.#random.chance(0.5))
    this.#name(`removeFolder ${folder}`, () => this.#disk.tree.removeFolder(folder), some)
  }

  syncFolder(folder: string): void {
    this.spend(this.#disk.options.costs.syncUs)
    this.#effects.run(
      `syncFolder ${folder}`,
      () => this.#disk.tree.syncFolder(folder),
      () => {},
    )
  }

  /** Changes names. Most changes are atomic, so that a crash happens before or after them. */
  #name<T>(what: string, whole: () => T, part?: () => void): T {
    this.spend(this.#disk.options.costs.nameUs)
    const result = this.#effects.run(what, whole, part ?? (() => this.#random.chance(0.5) && whole()))
    if (this.#random.chance(this.#disk.options.writeBackChance)) this.#disk.tree.commitAll()
    return result
  }

  spend(us: number): void {
    this.#spend(us * this.#disk.slowdown)
  }
}

class MountedFile implements DiskFile {
  readonly path: string
  readonly #inode: Inode
  readonly #disk: SimDisk
  readonly #mount: MountedDisk
  readonly #effects: Effects
  readonly #random: Random
  readonly #loaded = new Set<number>()
  #state: 'open' | 'closed' = 'open'

  constructor(path: string, inode: Inode, disk: SimDisk, mount: MountedDisk, effects: Effects, random: Random) {
    this.path = path
    this.#inode = inode
    this.#disk = disk
    this.#mount = mount
    this.#effects = effects
    this.#random = random
  }

  size(): number {
    this.#use('size')
    return this.#inode.size
  }

  read(offset: number, length: number, into?: Uint8Array): Uint8Array {
    this.#use('read')
    const { readUs, perKibUs } = this.#disk.options.costs
    this.#mount.spend(readUs + (perKibUs * length) / 1_024)
    const bytes = this.#inode.read(offset, length, this.path)
    if (into === undefined) return bytes
    into.set(bytes)
    return into.subarray(0, length)
  }

  /** While the disk is slow, the first attempt fails. */
  tryRead(offset: number, length: number, into: Uint8Array): Uint8Array | undefined {
    if (this.#disk.slowdown <= 1 || this.#loaded.has(offset)) return this.read(offset, length, into)
    this.#use('tryRead')
    this.#loaded.add(offset)
    return undefined
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#use('write')
    this.#reserve(offset + bytes.length)
    const { writeUs, perKibUs } = this.#disk.options.costs
    this.#mount.spend(writeUs + (perKibUs * bytes.length) / 1_024)
    this.#effects.run(
      `write ${this.path} ${offset} + ${bytes.length}`,
      () => this.#inode.write(offset, bytes),
      () => this.#inode.write(offset, bytes.subarray(0, this.#random.below(bytes.length + 1))),
    )
    if (this.#random.chance(this.#disk.options.writeBackChance)) {
      this.#disk.flush(this.#inode, this.#random.subset(this.#inode.dirtySectors))
    }
  }

  writeDurable(offset: number, bytes: Uint8Array): void {
    this.#use('writeDurable')
    if (offset % PAGE_BYTES !== 0 || bytes.length % PAGE_BYTES !== 0) {
      throw new VolumeError('BadRequest', `writeDurable of ${offset} + ${bytes.length} does not consist of whole pages`)
    }
    this.#reserve(offset + bytes.length)
    const { syncUs, perKibUs } = this.#disk.options.costs
    this.#mount.spend(syncUs + (perKibUs * bytes.length) / 1_024)
    const sectors: number[] = []
    eachSector(offset, bytes.length, (sector) => sectors.push(sector))
    this.#effects.run(
      `writeDurable ${this.path} ${offset} + ${bytes.length}`,
      () => {
        this.#inode.write(offset, bytes)
        this.#disk.flush(this.#inode, sectors)
      },
      () => {
        // The request has reached the disk, which may write any of its atomic units, also when only the process
        // crashes.
        const { atomicBytes } = this.#disk.options
        const share = this.#random.fraction()
        for (let from = 0; from < bytes.length; from += atomicBytes) {
          if (!this.#random.chance(share)) continue
          this.#inode.write(offset + from, bytes.subarray(from, from + atomicBytes))
          eachSector(offset + from, atomicBytes, (sector) => this.#inode.writeBack(sector))
        }
      },
    )
  }

  allocate(length: number): void {
    this.#use('allocate')
    this.#reserve(length)
    this.#mount.spend(this.#disk.options.costs.nameUs)
    this.#effects.run(
      `allocate ${this.path} ${length}`,
      () => this.#inode.resize(length),
      () => {},
    )
  }

  /** Has no effect in the simulation. */
  reallocate(): void {
    this.#use('reallocate')
  }

  sync(): void {
    this.#use('sync')
    const dirty = this.#inode.dirtySectors
    const { syncUs, perKibUs } = this.#disk.options.costs
    this.#mount.spend(syncUs + (perKibUs * dirty.length * SECTOR_BYTES) / 1_024)
    this.#effects.run(
      `sync ${this.path}`,
      () => {
        this.#disk.flush(this.#inode, dirty)
        this.#inode.sync()
      },
      () => {
        for (const sector of this.#random.subset(dirty, this.#random.fraction())) this.#inode.writeBack(sector)
      },
    )
  }

  close(): void {
    this.#use('close')
    this.#state = 'closed'
  }

  #use(what: string): void {
    this.#effects.check(what)
    if (this.#state === 'closed') throw new VolumeError('Invariant', `${what} on the closed file ${this.path}`)
  }

  #reserve(end: number): void {
    const growth = end - this.#inode.size
    if (growth > 0 && growth > this.#disk.freeBytes()) {
      throw new VolumeError('DiskFull', `no space for ${growth} more bytes of ${this.path}`)
    }
  }
}
