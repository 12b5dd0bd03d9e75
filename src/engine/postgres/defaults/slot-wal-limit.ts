/** The default of `max_slot_wal_keep_size`. */

const MIB = 1 << 20
/**
 * The limit for WAL that replication slots retain, relative to that for temporary files, which is half of the free disk space.
 * It is lower because the volume has three full copies.
 */
const SLOT_WAL_SHARE = 0.2
/** The amount of WAL that is retained without slots (`wal_keep_size`). */
const SLOT_WAL_BYTES_MIN = 512 * MIB
const SLOT_WAL_BYTES_MAX = 10_240 * MIB

export const slotWalBytesMax = (temporaryBytesMax: number): number =>
  Math.min(Math.max(temporaryBytesMax * SLOT_WAL_SHARE, SLOT_WAL_BYTES_MIN), SLOT_WAL_BYTES_MAX)
