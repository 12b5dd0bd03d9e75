/**
 * Computes the data checksums of PostgreSQL's pages, whose definition is the same from 14 to 18 (`storage/checksum_impl.h`): the
 * page is a table of 32 columns of words, and each column is hashed by a variant of FNV-1a. Little-endian machines only.
 *
 * Hot path: called for each page that the kernel writes back.
 */

/** The initial hash of each column. */
const INITIAL = Int32Array.of(
  ...[0x5b1f36e9, 0xb8525960, 0x02ab50aa, 0x1de66d2a, 0x79ff467a, 0x9bb9f8a3, 0x217e7cd2, 0x83e13d2c],
  ...[0xf8d4474f, 0xe39eb970, 0x42c6ae16, 0x993216fa, 0x7b093b5d, 0x98daff3c, 0xf718902a, 0x0b1c9cdb],
  ...[0xe58f764b, 0x187636bc, 0x5d7b3bb1, 0xe73de7de, 0x92bec979, 0xcca6c0b2, 0x304a0979, 0x85aa43d4],
  ...[0x783125bb, 0x6ca8eaa2, 0xe407eac6, 0x4b5cfc3e, 0x9fbf8c76, 0x15ca20be, 0xf2ca9fd3, 0x959bd756],
)
const COLUMNS = INITIAL.length
const PRIME = 16_777_619
/** The lower half of this word is the checksum, which counts as 0 while it is computed. */
const CHECKSUM_WORD = 2

function mix(hash: number, word: number): number {
  const mixed = hash ^ word
  return Math.imul(mixed, PRIME) ^ (mixed >>> 17)
}

const finish = (hash: number): number => mix(mix(hash, 0), 0)

/** Hashes four columns, whose multiplications the processor can overlap. @param stored is removed from the first row */
function hashColumns(words: Int32Array, first: number, stored: number): number {
  const initial = (column: number): number => INITIAL[column]! ^ (column === CHECKSUM_WORD ? stored : 0)
  let a = initial(first)
  let b = initial(first + 1)
  let c = initial(first + 2)
  let d = initial(first + 3)
  for (let at = first; at < words.length; at += COLUMNS) {
    a = mix(a, words[at]!)
    b = mix(b, words[at + 1]!)
    c = mix(c, words[at + 2]!)
    d = mix(d, words[at + 3]!)
  }
  return finish(a) ^ finish(b) ^ finish(c) ^ finish(d)
}

function wordsOf(page: Uint8Array): Int32Array {
  const aligned = page.byteOffset % 4 === 0 ? page : new Uint8Array(page)
  return new Int32Array(aligned.buffer, aligned.byteOffset, page.length / 4)
}

function checksumOf(words: Int32Array, block: number): number {
  const stored = words[CHECKSUM_WORD]! & 0xffff
  let hash = block
  for (let column = 0; column < COLUMNS; column += 4) hash ^= hashColumns(words, column, stored)
  return ((hash >>> 0) % 0xffff) + 1
}

/** Whether a page has the right checksum, or is new and contains only zeros. @param block its number in the relation */
export function hasRightChecksum(page: Uint8Array, block: number): boolean {
  const words = wordsOf(page)
  const stored = words[CHECKSUM_WORD]! & 0xffff
  return stored === 0 ? words.every((word) => word === 0) : checksumOf(words, block) === stored
}

export function setChecksum(page: Buffer, block: number): void {
  page.writeUInt16LE(checksumOf(wordsOf(page), block), 4 * CHECKSUM_WORD)
}
