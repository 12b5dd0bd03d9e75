/** Finds the files that were written between two states of a volume. Its time depends on what was written, not on the size of the data. */
import type { FileChange } from '../../engine/interface/table-changes.ts'
import type { FileSystem } from '../../filesystem/file-system.ts'
import { FileType, type Ino, ROOT_INO } from '../../filesystem/interface/file-operations.ts'
import type { VolumeView } from '../../volume/reading/volume-view.ts'
import { DATA_FOLDER } from '../resources/instance-folder.ts'

interface File {
  readonly ino: Ino
  readonly bytes: number
}

/** All files of the data directory, by path. */
function listFiles(system: FileSystem): ReadonlyMap<string, File> {
  const files = new Map<string, File>()
  const visit = (folder: Ino, path: string): void => {
    for (const { name, ino } of system.readdir(folder, 0, Number.MAX_SAFE_INTEGER)) {
      if (name === '.' || name === '..') continue
      const { mode, size } = system.getattr(ino)
      const type = mode & FileType.MASK
      if (type === FileType.DIRECTORY) visit(ino, `${path}${name}/`)
      else if (type === FileType.REGULAR) files.set(`${path}${name}`, { ino, bytes: size })
    }
  }
  visit(system.lookup(ROOT_INO, DATA_FOLDER).ino, '')
  return files
}

/** The index of the first number in a sorted list that is not below `value`. */
function lowerBound(sorted: readonly number[], value: number): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if ((sorted[middle] as number) < value) low = middle + 1
    else high = middle
  }
  return low
}

/** The blocks of a file that are in `changed`, as counted in the file. */
function changedIn(system: FileSystem, { ino, bytes }: File, changed: readonly number[], blockBytes: number): number[] {
  const found: number[] = []
  for (const { block: first, place, count } of system.blocksOf(ino)) {
    for (let i = lowerBound(changed, place); i < changed.length && (changed[i] as number) < place + count; i++) {
      const block = first + (changed[i] as number) - place
      if (block * blockBytes < bytes) found.push(block)
    }
  }
  return found
}

export interface ViewedFiles {
  readonly view: VolumeView
  readonly system: FileSystem
}

/** @returns what changed, by path in the data directory */
export async function findChangedFiles(from: ViewedFiles, to: ViewedFiles): Promise<ReadonlyMap<string, FileChange>> {
  const { blockBytes, blocksPerGroup } = to.view.record
  const changed: number[] = []
  for (const group of to.view.groups())
    for (const block of await to.view.changedSince(group, from.view.readPoint))
      changed.push(group * blocksPerGroup + block)
  const before = listFiles(from.system)
  const after = listFiles(to.system)
  const changes = new Map<string, FileChange>()
  for (const [path, file] of after) {
    const blocks = changedIn(to.system, file, changed, blockBytes)
    const old = before.get(path)
    if (blocks.length > 0 || old?.bytes !== file.bytes)
      changes.set(path, { bytesBefore: old?.bytes ?? null, bytes: file.bytes, blocks })
  }
  for (const [path, { bytes }] of before)
    if (!after.has(path)) changes.set(path, { bytesBefore: bytes, bytes: null, blocks: [] })
  return changes
}
