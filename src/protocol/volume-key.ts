/**
 * The data key of an encrypted volume: 32 random bytes. A volume's record contains only its id. Storage nodes have the keys
 * themselves, in memory (docs/operate/encryption.md).
 */
import { createHmac } from 'node:crypto'

export const VOLUME_KEY_BYTES = 32

const ID_BYTES = 16

/** Identifies a key without revealing it. */
export const volumeKeyId = (key: Uint8Array): string =>
  createHmac('sha256', key).update('borealis volume key').digest().toString('hex', 0, ID_BYTES)

export const isVolumeKeyId = (value: unknown): value is string =>
  typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)
