/** AWS's formats and rules for tags, which all services have in common. Each refuses wrong tags with its own errors. */
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { putTags, type Tag, tagsOf } from '../../records/resources/tags.ts'

export const TAGS_MAX = 50
export const KEY_CHARS_MAX = 128
export const VALUE_CHARS_MAX = 256

export interface TagProblem {
  readonly what: 'invalid' | 'duplicate' | 'too many'
  readonly message: string
}

type TagList = readonly { readonly Key?: string | undefined; readonly Value?: string | undefined }[]
type TagMap = Readonly<Record<string, string>>

export const fromTagList = (list: TagList): Tag[] =>
  list.map(({ Key: key = '', Value: value = '' }) => ({ key, value }))
export const toTagList = (tags: readonly Tag[] = []) => tags.map(({ key, value }) => ({ Key: key, Value: value }))
export const fromTagMap = (map: TagMap): Tag[] => Object.entries(map).map(([key, value]) => ({ key, value }))
export const toTagMap = (tags: readonly Tag[]): TagMap => Object.fromEntries(tags.map(({ key, value }) => [key, value]))

const TOO_MANY: TagProblem = { what: 'too many', message: `A resource can have at most ${TAGS_MAX} tags.` }

/**
 * @param refuse throws the service's error
 * @param keyOf what must be unique: some services ignore the case of keys
 */
export function checkTags(
  tags: Tag[],
  refuse: (problem: TagProblem) => never,
  keyOf: (key: string) => string = (key) => key,
): Tag[] {
  for (const { key, value } of tags) {
    if (key === '' || key.length > KEY_CHARS_MAX || value.length > VALUE_CHARS_MAX) {
      const message = `Tag keys must have 1 to ${KEY_CHARS_MAX} characters, and values at most ${VALUE_CHARS_MAX}.`
      refuse({ what: 'invalid', message })
    }
    if (/^aws:/i.test(key)) refuse({ what: 'invalid', message: 'Tag keys must not start with aws:.' })
  }
  if (new Set(tags.map(({ key }) => keyOf(key))).size < tags.length)
    refuse({ what: 'duplicate', message: 'Tag keys must be unique.' })
  return tags.length > TAGS_MAX ? refuse(TOO_MANY) : tags
}

/** Call this in a transaction. @param refuse throws, if the resource would have too many tags */
export function addTags(
  database: AccountDatabase,
  arn: string,
  tags: readonly Tag[],
  refuse: (problem: TagProblem) => never,
): void {
  putTags(database, arn, tags)
  if (tagsOf(database, arn).length > TAGS_MAX) refuse(TOO_MANY)
}
