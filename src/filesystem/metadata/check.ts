/**
 * Checks the rules that hold for metadata at every LSN, with one function per rule. Metadata in memory is compared with its
 * blocks, which are what the next attach will read.
 */

import { FileType, ROOT_INO } from '../interface/file-operations.ts'
import type { Extent, Patch } from './extent-map.ts'
import type { Inode } from './inode.ts'
import { CHUNK_BYTES, SUPERBLOCK_CHUNKS } from './layout.ts'
import type { Metadata } from './metadata.ts'
import { SharedChunks } from './shared-chunks.ts'

export function checkMetadata(metadata: Metadata): string[] {
  return [
    ...checkLinks(metadata),
    ...checkInodes(metadata),
    ...checkNames(metadata),
    ...checkExtents(metadata),
    ...checkSpace(metadata),
  ]
}

/** Every file has as many names as its link count, and every directory exactly one, in the tree below the root. */
function* checkLinks({ inodes }: Metadata): Iterable<string> {
  const names = new Map<number, number>()
  const reached = new Set<number>([ROOT_INO])
  const waiting: Inode[] = []
  const root = inodes.get(ROOT_INO)
  if (root !== undefined) waiting.push(root)
  for (let folder = waiting.pop(); folder !== undefined; folder = waiting.pop()) {
    let subfolders = 0
    for (const { name, child } of folder.directory?.entries() ?? []) {
      const inode = inodes.get(child)
      names.set(child, (names.get(child) ?? 0) + 1)
      if (inode === undefined) yield `${name} in directory ${folder.number} is inode ${child}, which does not exist`
      else if (inode.directory !== undefined) {
        subfolders++
        if (reached.has(child)) yield `directory ${child} has more than one name`
        else waiting.push(inode)
        if (inode.directory.parent !== folder.number)
          yield `directory ${child} has another parent than ${folder.number}`
      }
      reached.add(child)
    }
    if (folder.links !== 2 + subfolders)
      yield `directory ${folder.number} has ${folder.links} links, not ${2 + subfolders}`
  }
  for (const inode of inodes.all()) {
    const isOrphan = inode.links === 0
    if (isOrphan === reached.has(inode.number)) {
      yield `inode ${inode.number} with ${inode.links} links is ${isOrphan ? '' : 'not '}in the tree`
    }
    const found = names.get(inode.number) ?? 0
    if (!inode.isDirectory && inode.links !== found)
      yield `inode ${inode.number} has ${found} names, not ${inode.links}`
    if (isOrphan && (inode.directory?.size ?? 0) > 0) yield `directory ${inode.number} was removed but has entries`
    if ((inode.type === FileType.SYMLINK) !== (inode.target !== undefined)) {
      yield `inode ${inode.number} has type ${inode.type.toString(8)} and ${inode.target ? 'a' : 'no'} target`
    }
    if (inode.target !== undefined && inode.target.name.length !== inode.size) {
      yield `the target of inode ${inode.number} does not have the size of the inode`
    }
  }
}

/** The stored inodes are the same as in memory, except for timestamps that were changed by writes. */
function* checkInodes({ inodes }: Metadata): Iterable<string> {
  for (const inode of inodes.all()) {
    const stored = inodes.readRecord(inode.number)
    for (const field of ['mode', 'links', 'uid', 'gid', 'size', 'rdev', 'generation'] as const) {
      if (stored[field] !== inode[field]) {
        yield `${field} of inode ${inode.number} is ${inode[field]} in memory and ${stored[field]} in its block`
      }
    }
  }
}

/** The stored names are exactly the directory entries and link targets in memory. */
function* checkNames({ inodes, names }: Metadata): Iterable<string> {
  let stored = 0
  for (let index = 0; index < names.table.blocks.length; index++) {
    for (const { parent, child, name, sequence, at } of names.records(index)) {
      stored++
      const folder = inodes.get(parent)
      const entry = folder?.directory?.get(name)
      const isTarget = parent === child && folder?.target?.at === at && folder.target.name === name
      const isEntry = entry?.at === at && entry.child === child && entry.sequence === sequence
      if (!isTarget && !isEntry) yield `the name at ${at} (${parent}, ${name}) is not in memory`
    }
  }
  let held = 0
  for (const { directory, target } of inodes.all()) held += (directory?.size ?? 0) + (target === undefined ? 0 : 1)
  if (held !== stored) yield `${held} names are in memory and ${stored} in blocks`
}

/** The extents of a file are sorted and do not overlap, and the stored extents are the same as in memory. */
function* checkExtents(metadata: Metadata): Iterable<string> {
  const { inodes, tables } = metadata
  const table = metadata.extents
  const held = new Map<number, Extent & { readonly owner: number; readonly blocks: number }>()
  for (const { number, extents: map } of [...tables, ...inodes.all()]) {
    let end = 0
    let chunks = 0
    for (const extent of map) {
      if (extent.logical < end || extent.count < 1)
        yield `extent ${extent.slot} of ${number} is empty or overlaps the one before`
      end = extent.logical + extent.count
      chunks += extent.count
      held.set(extent.slot, { ...extent, owner: number, blocks: 0 })
    }
    for (const [logical, patches] of map.patches ?? []) {
      if (map.physical(logical) === undefined) yield `chunk ${logical} of ${number} has patches, but no extent`
      let patched = 0
      for (const { slot, physical, blocks } of patches) {
        if ((patched & blocks) !== 0) yield `patch ${slot} of ${number} has blocks of another one`
        patched |= blocks
        held.set(slot, { slot, logical, physical, count: 1, owner: number, blocks })
      }
    }
    if (chunks !== map.chunks) yield `${number} has ${chunks} chunks, but counts ${map.chunks}`
  }
  let stored = 0
  for (let index = 0; index < table.table.blocks.length; index++) {
    for (const { slot, owner, logical, physical, count, blocks } of table.records(index, false)) {
      stored++
      const extent = held.get(slot)
      const isSame = extent?.logical === logical && extent.physical === physical && extent.count === count
      if (!isSame || extent.owner !== owner || extent.blocks !== blocks)
        yield `extent ${slot} of ${owner} is different in memory`
    }
  }
  if (stored !== held.size) yield `${held.size} extents are in memory and ${stored} in blocks`
  for (const inode of inodes.all()) {
    if (!inode.isRegular && inode.extents.length > 0)
      yield `inode ${inode.number} has extents but is not a regular file`
  }
  if (table.freeSlots < 1) yield 'the extent table has no free slot for its own next extent'
}

interface Range {
  readonly first: number
  readonly count: number
  readonly by: string
  /** Whether several files may have the chunks. */
  readonly isSharable: boolean
}

/** Every chunk of the device belongs to the superblock, a table, or extents and patches of one or more files, or is free. */
function* checkSpace(metadata: Metadata): Iterable<string> {
  const { inodes, tables, freeSpace: space, superblock, extents: table, allowsSharing } = metadata
  const taken: Range[] = [{ first: 0, count: SUPERBLOCK_CHUNKS, by: 'the superblock', isSharable: false }]
  const add = (ranges: Iterable<Extent | Patch>, by: number, isSharable: boolean): void => {
    for (const range of ranges)
      taken.push({ first: range.physical, count: 'count' in range ? range.count : 1, by: `${by}`, isSharable })
  }
  for (const { number, extents } of tables) add(extents, number, false)
  for (const { number, extents } of inodes.all()) {
    add(extents, number, allowsSharing)
    for (const patches of extents.patches?.values() ?? []) add(patches, number, allowsSharing)
  }
  for (const range of space.ranges()) taken.push({ ...range, by: 'free space', isSharable: false })
  taken.sort((a, b) => a.first - b.first)
  let at = 0
  let before = taken[0] as Range
  const counted = new SharedChunks()
  for (const range of taken) {
    const { first, count, by, isSharable } = range
    const end = first + count
    if (first < at) {
      if (!isSharable || !before.isSharable) yield `chunk ${first} belongs to ${before.by} and to ${by}`
      counted.add(first, Math.min(at, end) - first)
    }
    if (first > at) yield `chunks ${at} to ${first} of ${CHUNK_BYTES} bytes are neither free nor in use`
    if (end >= at) before = range
    at = Math.max(at, end)
  }
  const different = counted.firstDifference(table.shared)
  if (different !== undefined) yield `the owners of chunk ${different} are not counted correctly`
  if (at !== superblock.capacityChunks) yield `the device ends at chunk ${at}, not ${superblock.capacityChunks}`
}
