/** Finds the writes on a target that its write guard cannot reject: PostgreSQL has no triggers for roles and databases. */
import { changedSince } from './catalog/fingerprint.ts'
import { listText } from './catalog/tables.ts'
import { divergedPasswords } from './data/passwords.ts'
import type { SessionPair } from './data/session-pair.ts'
import type { SubscriptionState } from './target/subscription.ts'

const PREPARED = 'SELECT quote_literal(gid) AS gid FROM pg_prepared_xacts WHERE database = current_database()'

/** @returns what users have done, and how they can undo it */
export async function findDivergence(pair: SessionPair, state: SubscriptionState): Promise<string | undefined> {
  const { target, channel } = pair
  const place = `on the target (seen in database ${target.database})`
  const prepared = (await target.query(PREPARED)).map(({ gid }) => `${gid}`)
  if (prepared.length > 0)
    return `transactions are prepared ${place}: ${listText(prepared)}; run ROLLBACK PREPARED there`
  const changed = channel.isManaged || state.isSealed ? await changedSince(target, channel.id, state.definitions) : []
  if (changed.length > 0)
    return `users have changed ${changed.join(', ')} ${place}; undo it, or ${channel.isManaged ? 'delete the deployment' : 'cancel the import'}`
  const roles = await divergedPasswords(pair, state.baseline?.roles ?? [])
  if (roles.length === 0) return undefined
  return `users have changed the passwords of ${listText(roles)} on the target; set them on the source`
}
