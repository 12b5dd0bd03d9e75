/** The backup store in `host recover`: hosts that the survivor cannot reach may still write to it. */
import type { DatabaseSync } from 'node:sqlite'
import { lastClaimToken } from '../../backup/repository/repository-owner.ts'
import { openStore } from '../../backup/repository/store-location.ts'
import { emptyStoreError, StoreError } from '../../backup/stores/store-error.ts'
import { rememberClaim, writtenStores } from '../../jobs/snapshots/backup-stores.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { isRegionWriting, REAL_CLOCK, type WatchClock } from '../backup/heartbeat.ts'

export interface StoreTakeover {
  readonly database: DatabaseSync
  /** The unique part of the region's endpoint names. */
  readonly region: string
  /** Whether the operator accepts that a store cannot be watched. */
  readonly isStoreLost: boolean
  readonly say: (line: string) => void
  readonly clock?: WatchClock
}

/** Lists the stores that the other hosts may use. The shell of this command may lack their setting, or name a new store. */
export function storesToWatch(database: DatabaseSync, configured: string | undefined): string[] {
  const claimed = writtenStores(database)
  if (configured === undefined) return claimed
  return claimed.includes(configured) ? [configured] : [...claimed, configured]
}

/** @throws UserError if other hosts write to the store, or that cannot be ruled out */
export async function takeBackupStore(location: string, takeover: StoreTakeover): Promise<void> {
  const { database, region, isStoreLost, say, clock = REAL_CLOCK } = takeover
  try {
    const store = await openStore(location)
    const token = await lastClaimToken(store, region)
    // The empty mount point of a shared directory has no heartbeat either.
    if (token === undefined && writtenStores(database).includes(location)) throw emptyStoreError(location)
    const onWait = (_: unknown, watchMs: number): void =>
      say(`watching ${location} for ${Math.ceil(watchMs / 1000)} s, to be sure that no other host runs the region`)
    if (await isRegionWriting(store, region, clock, onWait))
      throw new UserError(
        `other hosts still run the region, and have just written to ${location}: repair the network, and start this host with borealis up`,
      )
    // A manager that was elected after this host was cut off has claimed the store with a token that the records lack.
    if (token !== undefined) rememberClaim(database, location, token)
  } catch (cause) {
    if (!(cause instanceof StoreError)) throw cause
    const problem = `${location} cannot show whether other hosts still run the region (${messageOf(cause)})`
    if (!isStoreLost)
      throw new UserError(`${problem}: make it readable, or add --store-lost; nothing was changed`, { cause })
    say(`warning: ${problem}; check afterwards that backups continue`)
  }
}
