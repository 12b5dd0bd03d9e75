/** The data keys of encrypted volumes that a storage node has. */
import type { KeyObject } from 'node:crypto'
import { VolumeError } from '../../protocol/errors.ts'
import type { FillRandom } from './message-cipher.ts'

export interface VolumeKeys {
  /** Changes whenever keys were added or removed. */
  readonly version: number
  /** @param id see `volumeKeyId` @returns undefined if the node does not have it, or no longer */
  get(id: string): KeyObject | undefined
  readonly fillRandom: FillRandom
}

/** The keys of a node that has no encrypted volumes. */
export const NO_KEYS: VolumeKeys = { version: 0, get: () => undefined, fillRandom: () => {} }

/** @throws VolumeError `KeyUnavailable` */
export function needKey(keys: VolumeKeys, id: string): KeyObject {
  const key = keys.get(id)
  if (key === undefined) throw new VolumeError('KeyUnavailable', `this node does not have the data key ${id}`)
  return key
}
