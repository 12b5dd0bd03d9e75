/**
 * The list of the pages in a writer's shared buffers, a file in the data directory. It is a hint: a wrong one only costs reads.
 *
 * An entry describes 32 neighbouring pages with five big-endian 32-bit numbers: database, filenode, fork, the first page divided by
 * 32, and a bit for each page. Entries are in the order of loading: by database, then small relations first, as catalogs and
 * indexes are needed most often, then by page.
 */

export const HOT_PAGES_FILE = 'borealis.hot-pages'

const ENTRY_BYTES = 20
const ENTRY_PAGES = 32
/** 256 GiB of neighbouring pages, or 8 GiB of scattered ones, which take minutes to load. */
const ENTRIES_MAX = 1 << 20
export const LIST_BYTES_MAX = ENTRIES_MAX * ENTRY_BYTES

const FORKS = ['main', 'fsm', 'vm'] as const

/** Returns the list as `entries`. The function is in the select list, where its rows are not copied to a temporary file. */
export const LIST_BUFFERS = `
WITH entries AS (
  SELECT (b).database, (b).filenode, (b).fork, (b).page / ${ENTRY_PAGES} AS place,
      bit_or(1 << ((b).page % ${ENTRY_PAGES})::int) AS bits, count(*) AS pages
    FROM (SELECT borealis_buffers() AS b) buffers
    WHERE (b).database <> 0 AND (b).fork < ${FORKS.length}
    GROUP BY 1, 2, 3, 4 ORDER BY pages DESC LIMIT ${ENTRIES_MAX})
SELECT string_agg(oidsend(database) || oidsend(filenode) || int4send(fork) || int4send(place::int) || int4send(bits), ''
    ORDER BY database, relation_pages, filenode, fork, place) AS entries
  FROM (SELECT *, sum(pages) OVER (PARTITION BY database, filenode) AS relation_pages FROM entries) sized`

/** Runs of pages in one fork of a relation, which one statement loads. */
export interface Batch {
  readonly database: number
  readonly filenode: number
  readonly fork: (typeof FORKS)[number]
  readonly firsts: number[]
  readonly lasts: number[]
  pages: number
}

/** A batch ends with the entry that reaches this. Reads of clients wait behind at most 8 MiB. */
const BATCH_PAGES = 1024

/** @param pagesMax the batches end with the entry that reaches it */
export function* batchesOf(list: Buffer, pagesMax: number): Generator<Batch, void> {
  let batch: Batch | undefined
  let pages = 0
  for (let at = 0; at + ENTRY_BYTES <= list.length && pages < pagesMax; at += ENTRY_BYTES) {
    const [database, filenode, fork] = [
      list.readUInt32BE(at),
      list.readUInt32BE(at + 4),
      FORKS[list.readUInt32BE(at + 8)],
    ]
    if (fork === undefined) break
    if (
      batch?.database !== database ||
      batch.filenode !== filenode ||
      batch.fork !== fork ||
      batch.pages >= BATCH_PAGES
    ) {
      if (batch !== undefined) yield batch
      batch = { database, filenode, fork, firsts: [], lasts: [], pages: 0 }
    }
    const [start, bits] = [list.readUInt32BE(at + 12) * ENTRY_PAGES, list.readUInt32BE(at + 16)]
    for (let i = 0; i < ENTRY_PAGES; i++) {
      if (((bits >>> i) & 1) === 0) continue
      if (batch.lasts.at(-1) === start + i - 1) batch.lasts.pop()
      else batch.firsts.push(start + i)
      batch.lasts.push(start + i)
      batch.pages++
      pages++
    }
  }
  if (batch !== undefined) yield batch
}
