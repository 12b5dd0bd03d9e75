/** Parts of lists. Each service names the members differently, and refuses invalid markers with its own error. */

export interface PageRequest {
  /** The marker of the page before; undefined: the first page. */
  readonly marker: string | undefined
  readonly size: number
}

export interface Page<T> {
  readonly items: readonly T[]
  /** undefined on the last page. */
  readonly next: string | undefined
}

/**
 * For items that are sorted by a key. A marker contains the key of the page's last item, so when the list changes between pages, no
 * remaining item is repeated or skipped.
 * @returns undefined for an invalid marker
 */
export function pageByKey<T>(
  items: readonly T[],
  { marker, size }: PageRequest,
  keyOf: (item: T) => string,
): Page<T> | undefined {
  const after = Buffer.from(marker ?? '', 'base64url').toString('utf8')
  if (marker !== undefined && Buffer.from(after).toString('base64url') !== marker) return undefined
  const rest = marker === undefined ? items : items.filter((item) => keyOf(item) > after)
  const shown = rest.slice(0, size)
  const last = shown.at(-1)
  const hasMore = rest.length > size && last !== undefined
  return { items: shown, next: hasMore ? Buffer.from(keyOf(last)).toString('base64url') : undefined }
}

/** For items in any order. A marker is the number of items before the page. @returns undefined for an invalid marker */
export function pageByCount<T>(items: readonly T[], { marker, size }: PageRequest): Page<T> | undefined {
  if (marker !== undefined && !/^\d{1,9}$/.test(marker)) return undefined
  const from = Number(marker ?? 0)
  const end = from + size
  return { items: items.slice(from, end), next: end < items.length ? `${end}` : undefined }
}
