/** A segment table without the rest of a node, for tests. Its disk is in memory, and it has no hot log. */
import type { VolumeState } from '../../../src/protocol/calls.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { lsn, type VolumeId, volumeId } from '../../../src/protocol/lsn.ts'
import { VolumeEncryption } from '../../../src/storage/encryption/volume-encryption.ts'
import { NO_KEYS } from '../../../src/storage/encryption/volume-keys.ts'
import { LayerCache } from '../../../src/storage/layers/layer-cache.ts'
import type { SegmentDependencies } from '../../../src/storage/segment/segment-dependencies.ts'
import { SegmentTable } from '../../../src/storage/segment/segment-table.ts'
import type { MemoryDisk } from './memory-disk.ts'

/** A volume with small blocks that was opened once. */
export const stateOf = (id: number, more: Partial<VolumeState> = {}): VolumeState => ({
  volume: volumeId(id) as VolumeId,
  blockBytes: 256,
  blocksPerGroup: 64,
  epoch: 1,
  truncations: [],
  truncationsFromEpoch: 1,
  parent: null,
  base: lsn(0),
  cutoff: lsn(0),
  pins: [],
  grantVersion: 1,
  ...more,
})

/** Node a of `six-member-group.ts`, with the content of a disk. */
export function tableOn(disk: MemoryDisk): {
  readonly table: SegmentTable
  readonly dependencies: SegmentDependencies
} {
  const table = new SegmentTable(disk)
  const dependencies: SegmentDependencies = {
    disk,
    encryption: new VolumeEncryption(disk, NO_KEYS),
    node: 'a',
    incarnation: 'disk-a',
    layerCache: new LayerCache({ bytesMax: 1024 * 1024 }),
    layerBytes: 64 * 1024,
    readLog: () => {
      throw new VolumeError('Corrupt', 'this segment table has no hot log')
    },
    lastLogEntry: () => null,
    needLogFile: () => {},
    onTrouble: () => {},
    onReadPointAhead: () => {},
    readAncestor: (ancestor, group, block, readPoint) => table.readAncestor(ancestor, group, block, readPoint),
    count: () => {},
  }
  table.load(dependencies)
  return { table, dependencies }
}
