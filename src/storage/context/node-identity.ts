/** The permanent identity of a node, written when its disk is formatted. */
import { VolumeError } from '../../protocol/errors.ts'
import type { NodeId } from '../../protocol/lsn.ts'
import type { Disk } from '../disk/disk.ts'
import { guardState, readState, writeState } from '../disk/durable-state.ts'
import type { NodeConfig, NodeDependencies } from './node-port.ts'

export interface NodeIdentity {
  readonly node: NodeId
  readonly zone: string
  /** 128 random bits in hexadecimal. A node whose disk was emptied gets another incarnation. */
  readonly incarnation: string
}

const IDENTITY_FOLDER = 'node'
const IDENTITY = 'identity'

/**
 * The identity on a disk; an empty disk is given one.
 * @throws VolumeError `Corrupt` when it is lost, `BadRequest` when the disk is another node's
 */
export function loadIdentity(dependencies: NodeDependencies, disk: Disk, config: NodeConfig): NodeIdentity {
  disk.makeFolder(IDENTITY_FOLDER)
  disk.syncFolder('')
  const read = readState(disk, IDENTITY_FOLDER, IDENTITY)
  if (read.status === 'damaged')
    throw new VolumeError('Corrupt', 'the identity of this node is damaged: replace the node')
  if (read.status === 'present') {
    const identity = read.value as NodeIdentity
    if (identity.node === config.node) return identity
    throw new VolumeError('BadRequest', `this disk belongs to node ${identity.node}, not ${config.node}`)
  }
  const incarnation = Array.from({ length: 4 }, () =>
    Math.floor(dependencies.random() * 2 ** 32)
      .toString(16)
      .padStart(8, '0'),
  ).join('')
  const identity: NodeIdentity = { node: config.node, zone: config.zone, incarnation }
  writeState(disk, IDENTITY_FOLDER, IDENTITY, identity)
  return identity
}

/** Keeps versions that cannot read deltas with moves from starting on this disk. They would take such deltas for damage. */
export function refuseOlderVersions(disk: Disk): void {
  try {
    guardState(disk, IDENTITY_FOLDER, IDENTITY)
  } catch (error) {
    // A node must start on a full disk. Its next start tries again.
    if (!(error instanceof VolumeError) || error.code !== 'DiskFull') throw error
  }
}
