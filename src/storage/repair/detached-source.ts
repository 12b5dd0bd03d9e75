import { VolumeError } from '../../protocol/errors.ts'
import type { Member } from '../../protocol/group.ts'
import type { PeerCalls } from '../context/peer-calls.ts'
import type { Segment } from '../segment/segment.ts'

/**
 * A peer that still reads some blocks from an ancestor cannot be the source of a segment that does not. It is asked to copy
 * those blocks as well, because the process that was detaching the branch may be gone.
 * @returns the reason why the peer is not a source yet
 */
export function awaitDetached({ volume, group }: Segment, { address }: Member, peers: PeerCalls): VolumeError {
  peers.call(address, 'materialise', { volume: volume.state.volume, group }, () => {})
  return new VolumeError('Conflict', 'the source has not been detached yet')
}
