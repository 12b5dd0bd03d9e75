/** Pages of lists. Services differ in the names of members, in sizes and in error codes, which each states as `Paging`. */
import { refuse } from '../errors/api-error.ts'

export interface Paging {
  /** The request's member that limits a page. Without it, a page has `default` items, or else `max`. */
  readonly size: { readonly member: string; readonly min?: number; readonly max: number; readonly default?: number }
  /** The request's member with the token from the page before. */
  readonly token: string
  /** The response's member with the token for the next page. */
  readonly next: string
  /** The response's member that says whether another page follows, if the service has one. */
  readonly truncated?: string
  /** Error codes for an invalid size and an invalid token. */
  readonly errors: { readonly size: string; readonly token: string }
}

type SizeRequest<P extends Paging> = { readonly [_ in P['size']['member']]?: number | undefined }
type PageRequest<P extends Paging> = SizeRequest<P> & { readonly [_ in P['token']]?: string | undefined }

type Page<P extends Paging, T> = { readonly items: T[] } & { readonly [_ in P['next']]?: string } & {
  readonly [_ in Extract<P['truncated'], string>]: boolean
}

/** Returns the page size for lists that a store reads page by page. @throws ApiError */
export function pageSize<const P extends Paging>({ size, errors }: P, request: SizeRequest<P>): number {
  const { member, min = 1, max } = size
  const given = (request as Readonly<Record<string, number | undefined>>)[member]
  if (given === undefined) return size.default ?? max
  if (Number.isInteger(given) && given >= min && given <= max) return given
  refuse(errors.size, `Invalid value ${given} for ${member}. Must be between ${min} and ${max}`)
}

export function refuseToken(paging: Paging, token: string): never {
  refuse(paging.errors.token, `Invalid ${paging.token}: ${token.slice(0, 80)}`)
}

const encodeKey = (key: string): string => Buffer.from(key).toString('base64url')

/** A long list, of which a page reads only its part: the items in the order of their keys, from a key on or earlier. */
export type SortedList<T> = (fromKey: string) => IteratorObject<T>

/** @returns the sorted items whose key is greater than the token's; of a `SortedList` at most `count` */
function afterKey<T>(
  paging: Paging,
  items: readonly T[] | SortedList<T>,
  token: string,
  keyOf: (item: T) => string,
  count: number,
): T[] {
  const after = Buffer.from(token, 'base64url').toString()
  if (encodeKey(after) !== token) refuseToken(paging, token)
  if (typeof items === 'function')
    return items(after)
      .filter((item) => keyOf(item) > after)
      .take(count)
      .toArray()
  return items
    .map((item) => ({ key: keyOf(item), item }))
    .filter(({ key }) => token === '' || key > after)
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ item }) => item)
}

function afterCount<T>(paging: Paging, items: readonly T[] | SortedList<T>, token: string): T[] {
  if (!/^\d{0,9}$/.test(token)) refuseToken(paging, token)
  return (typeof items === 'function' ? items('').toArray() : items).slice(Number(token))
}

/**
 * Makes the function that returns the page that a request asks for, with the response's members for paging.
 *
 * With `keyOf`, it sorts the items, and a token contains the last key of its page: when the list changes between pages, no
 * remaining item is repeated or skipped. Without it, the items keep their order, and a token is the number of items before a page.
 */
export const pager =
  <const P extends Paging>(paging: P) =>
  <T>(all: readonly T[] | SortedList<T>, request: PageRequest<P>, keyOf?: (item: T) => string): Page<P, T> => {
    const size = pageSize(paging, request)
    const token = (request as Readonly<Record<string, string | undefined>>)[paging.token] ?? ''
    const rest = keyOf === undefined ? afterCount(paging, all, token) : afterKey(paging, all, token, keyOf, size + 1)
    const items = rest.slice(0, size)
    const hasMore = rest.length > size
    const next = (): string => (keyOf === undefined ? `${Number(token) + size}` : encodeKey(keyOf(items.at(-1) as T)))
    return {
      items,
      ...(hasMore && { [paging.next]: next() }),
      ...(paging.truncated !== undefined && { [paging.truncated]: hasMore }),
    } as Page<P, T>
  }
