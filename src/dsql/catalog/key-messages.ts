/**
 * Turns the messages of a transaction's triggers and row locks into its keys. Hot path: there is one for each changed row.
 *
 * A row has a *row key*, which stands for its contents, and one *unique key* for each unique index that contains it, which stands
 * for the existence of that value. A child of a foreign key shares the unique keys of its parent, so it conflicts with the parent's
 * deletion or a change of its keys, but neither with another child nor with a change of other columns.
 */
import type { DecodedTransaction } from '../interface/catalog-hooks.ts'
import type { Keys } from '../interface/entry.ts'

export const KEY_MESSAGE_PREFIX = 'dsql_keys'
/** Marks a transaction with a value whose bits do not survive its text, such as the sign of a NaN. */
export const REAPPLY_MESSAGE_PREFIX = 'dsql_reapply'

/** One entry for each unique index of the table: null if the row is not in it, or has a null that is distinct. */
type UniqueKeys = readonly (string | null)[] | null

/** The names of `pg_get_multixact_members`. */
export type LockMode = 'keysh' | 'sh' | 'fornokeyupd' | 'nokeyupd' | 'forupd' | 'upd'

/** `version` names one version of a row. The keys of a lock are null if the transaction has changed that version since. */
export type KeyMessage =
  | readonly [kind: 'change', version: string | null, rowKey: string | null, before: UniqueKeys, after: UniqueKeys]
  | readonly [kind: LockMode, version: string, rowKey: string | null, keys: UniqueKeys]

/** Foreign keys cannot refer to partial indexes and expressions, whose keys have the letter x instead of k. */
const isReferenceable = (key: string): boolean => /^\d+k/.test(key)

const present = (keys: UniqueKeys): string[] => (keys ?? []).filter((key) => key !== null)

export function keysOf(messages: DecodedTransaction['messages']): Keys {
  const writeKeys: string[] = []
  const sharedKeys: string[] = []
  const changedVersions = new Map<string, UniqueKeys>()
  // Locks are reported last.
  for (const { prefix, content } of messages) {
    if (prefix !== KEY_MESSAGE_PREFIX) continue
    const message: KeyMessage = JSON.parse(content)
    if (message[0] === 'change') {
      const [, version, rowKey, before, after] = message
      if (rowKey !== null) writeKeys.push(rowKey)
      if (version !== null) changedVersions.set(version, before)
      writeKeys.push(...new Set(present(before)).symmetricDifference(new Set(present(after))))
      continue
    }
    const [mode, version, rowKey, keys] = message
    const rowKeys = present([rowKey])
    const referenced = present(keys ?? changedVersions.get(version) ?? null).filter(isReferenceable)
    if (mode === 'keysh') sharedKeys.push(...(referenced.length > 0 ? referenced : rowKeys))
    else if (mode === 'sh') sharedKeys.push(...rowKeys)
    else writeKeys.push(...rowKeys, ...(mode === 'forupd' || mode === 'upd' ? referenced : []))
  }
  return { writeKeys, sharedKeys }
}
