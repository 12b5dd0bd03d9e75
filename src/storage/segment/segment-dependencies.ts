/** The parts of a node that a segment needs. */
import type { Ancestor } from '../../protocol/calls.ts'
import type { GroupIndex, Lsn, VolumeId } from '../../protocol/lsn.ts'
import type { Disk } from '../disk/disk.ts'
import type { VolumeEncryption } from '../encryption/volume-encryption.ts'
import type { BlockVersion } from '../layers/chain.ts'
import type { LayerCache } from '../layers/layer-cache.ts'
import type { LogPosition } from '../log/hot-log.ts'

export interface SegmentDependencies {
  readonly disk: Disk
  readonly encryption: VolumeEncryption
  /** Name and incarnation of the node. */
  readonly node: string
  readonly incarnation: string
  readonly layerCache: LayerCache
  readonly layerBytes: number
  /** Reads an entry of the hot log. @param keyId of the volume @throws VolumeError `Corrupt`, `KeyUnavailable` */
  readLog(position: LogPosition, keyId: string | undefined): Uint8Array
  /** The last entry of the hot log; null when it is empty. */
  lastLogEntry(): LogPosition | null
  /** Makes the next start replay the hot log from this file on, or from an earlier one. @throws VolumeError `DiskFull` */
  needLogFile(file: number): void
  /** Reads a block of the ancestor's segment of the same group. @throws VolumeError as `SegmentTable.readAncestor` */
  readAncestor(ancestor: Ancestor, group: GroupIndex, block: number, readPoint: Lsn): BlockVersion | undefined
  /** A segment may lack log, is suspect or has damage, or its memtables were cut. */
  onTrouble(volume: VolumeId, group: GroupIndex): void
  /** A segment was asked for a read point up to which it is not known to be complete. */
  onReadPointAhead(volume: VolumeId, group: GroupIndex): void
  /** Adds one to a counter of the node. */
  count(name: string): void
}
