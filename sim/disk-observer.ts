/** Inspects a simulated disk from outside, without changing it and without using virtual time. */
import { type Lsn, ZERO_LSN } from '../src/protocol/lsn.ts'
import type { Disk, DiskFile } from '../src/storage/disk/disk.ts'
import { EncryptedDisk, MAGIC } from '../src/storage/encryption/encrypted-disk.ts'
import { BlockRanges } from '../src/storage/layers/block-ranges.ts'
import { LayerCache } from '../src/storage/layers/layer-cache.ts'
import { damagedBlocks } from '../src/storage/layers/layer-damage.ts'
import { BLOCK_END, type SegmentIdentity } from '../src/storage/layers/layer-file.ts'
import type { LayerManifest } from '../src/storage/layers/layer-ref.ts'
import { LayerSet } from '../src/storage/layers/layer-set.ts'
import { scrub } from '../src/storage/layers/scrub.ts'
import { readManifest, segmentFolder } from '../src/storage/segment/segment-manifest.ts'
import type { SimDisk } from './disk.ts'
import { Effects } from './effects.ts'
import { KEY_ID, observerKeys } from './volume-keys.ts'

const IS_LAYER = /^segments\/[^/]+\/layer-/

/** Whether a file is a layer, whose damage affects only the blocks in it. */
export const isLayerFile = (path: string): boolean => IS_LAYER.test(path)

const unwritten = (file: Omit<DiskFile, 'write' | 'writeDurable' | 'allocate' | 'reallocate' | 'sync'>): DiskFile => ({
  path: file.path,
  size: () => file.size(),
  read: (offset, length) => file.read(offset, length),
  close: () => file.close(),
  write: () => {},
  writeDurable: () => {},
  allocate: () => {},
  reallocate: () => {},
  sync: () => {},
})

function observed(disk: SimDisk): Disk {
  const mounted = disk.mount(new Effects(), () => {})
  const nothing = (): void => {}
  const nowhere = (path: string): DiskFile =>
    unwritten({ path, size: () => 0, read: () => new Uint8Array(0), close: nothing })
  return {
    list: (folder) => mounted.list(folder),
    open: (path) => unwritten(mounted.open(path)),
    exists: (path) => mounted.exists(path),
    freeBytes: () => mounted.freeBytes(),
    create: nowhere,
    makeFolder: nothing,
    rename: nothing,
    remove: nothing,
    removeFolder: nothing,
    syncFolder: nothing,
  }
}

/** A file whose first bytes are damaged counts as unencrypted, and is unreadable as well. */
function isEncrypted(disk: Disk, path: string): boolean {
  const file = disk.open(path)
  try {
    return Buffer.compare(file.read(0, MAGIC.length), MAGIC) === 0
  } catch {
    return false
  } finally {
    file.close()
  }
}

/** Layers are read with the volume's key if it is encrypted. */
function observedLayers(disk: Disk): Disk {
  const encrypted = new EncryptedDisk(disk, observerKeys, KEY_ID)
  return { ...disk, open: (path) => (isEncrypted(disk, path) ? encrypted.open(path) : disk.open(path)) }
}

/** The LSN up to which a segment has everything in layers on disk. */
export const flushedOnDisk = (disk: SimDisk, { volume, group }: SegmentIdentity): Lsn =>
  readManifest(observed(disk), segmentFolder(volume, group))?.flushed ?? ZERO_LSN

/** The files of layers in a segment's folder that its manifest does not list. */
export function unlistedLayers(disk: SimDisk, folder: string, { refs }: LayerManifest): string[] {
  const isUnlisted = (name: string): boolean =>
    isLayerFile(`${folder}/${name}`) && refs.every(({ file }) => file !== name)
  return observed(disk).list(folder).filter(isUnlisted)
}

/**
 * The blocks of a segment that cannot be read from its disk, whether or not the node has noticed.
 * @param known the layers of a running node; by default those of the stored manifest
 */
export function blocksLost(disk: SimDisk, segment: SegmentIdentity, known?: LayerManifest): BlockRanges {
  const lost = new BlockRanges()
  const folder = segmentFolder(segment.volume, segment.group)
  const isOurs = (path: string): boolean => path.startsWith(`${folder}/`) && isLayerFile(path)
  if (disk.damage(isOurs).length === 0) return lost
  const seen = observed(disk)
  const manifest = known ?? readManifest(seen, folder)?.layers
  const isListed = (path: string): boolean => manifest?.refs.some(({ file }) => path === `${folder}/${file}`) === true
  // A layer that is still being written may replace any block.
  if (manifest === undefined || disk.damage((path) => isOurs(path) && !isListed(path)).length > 0) {
    lost.add(0, BLOCK_END)
    return lost
  }
  const layers = LayerSet.fromManifest(manifest, {
    ...segment,
    disk: observedLayers(seen),
    folder,
    cache: new LayerCache(),
  })
  const steps = scrub(layers)
  for (let step = steps.next(); step.done !== true; step = steps.next()) {
    for (const damage of step.value.damages) {
      for (const { from, to } of damagedBlocks(layers.refs, damage)) lost.add(from, to)
    }
  }
  layers.close()
  return lost
}
