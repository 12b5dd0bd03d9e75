/** Finds lifecycle rules of a bucket that destroy backups. New backups use old objects, so an object's age says nothing about its use. */
import type { LifecycleRule } from '@aws-sdk/client-s3'

/** The folders of a backup store (`repository.ts`). */
const FOLDERS = ['data/', 'snapshots/', 'archives/', 'owners/', 'records/']
/** Objects in these storage classes cannot be read without a restore that takes hours. */
const ARCHIVE_CLASSES: readonly (string | undefined)[] = ['GLACIER', 'DEEP_ARCHIVE']

function appliesTo(prefix: string, { Status, Filter, Prefix }: LifecycleRule): boolean {
  // Objects of backups have no tags.
  if (Status !== 'Enabled' || Filter?.Tag !== undefined || (Filter?.And?.Tags ?? []).length > 0) return false
  const own = Filter?.And?.Prefix ?? Filter?.Prefix ?? Prefix ?? ''
  return FOLDERS.some((folder) => (prefix + folder).startsWith(own) || own.startsWith(prefix + folder))
}

/** @returns undefined for a harmless rule */
function harmOf({ Expiration, Transitions = [] }: LifecycleRule): string | undefined {
  if (Expiration?.Days) return `deletes objects after ${Expiration.Days} days`
  if (Expiration?.Date !== undefined) return `deletes objects from ${Expiration.Date.toISOString().slice(0, 10)} on`
  const archiving = Transitions.find(({ StorageClass }) => ARCHIVE_CLASSES.includes(StorageClass))
  return archiving && `moves objects to ${archiving.StorageClass}`
}

/** @param prefix of the backup store @returns a description of each harmful rule */
export const harmfulRules = (rules: readonly LifecycleRule[], prefix: string): string[] =>
  rules.flatMap((rule) => {
    const harm = appliesTo(prefix, rule) ? harmOf(rule) : undefined
    return harm === undefined ? [] : [`${JSON.stringify(rule.ID ?? '')} ${harm}`]
  })
