/** Finds the text of `COM_QUERY` behind its attributes, which tracing libraries send with every statement. Pure. */

/** The sizes of values by their types: TINY, SHORT, LONG, FLOAT, DOUBLE, NULL, LONGLONG, INT24, YEAR. Others begin with their length. */
const VALUE_BYTES: Readonly<Record<number, number>> = { 1: 1, 2: 2, 3: 4, 4: 4, 5: 8, 6: 0, 8: 8, 9: 4, 13: 2 }
const ONE_BYTE_MAX = 0xfa
const TWO_BYTES = 0xfc

/** @returns undefined if the packet is malformed, or has a value of more than 64 KiB */
export function queryTextOffset(payload: Buffer): number | undefined {
  let at = 1
  const number = (): number => {
    const first = payload[at++] ?? Number.NaN
    if (first <= ONE_BYTE_MAX) return first
    at += 2
    return first === TWO_BYTES && at <= payload.length ? payload.readUInt16LE(at - 2) : Number.NaN
  }
  const skip = (bytes: number): void => {
    at += bytes
  }
  const count = number()
  // The number of sets is always 1.
  number()
  if (count === 0) return at <= payload.length ? at : undefined
  const nulls = at
  // After the bitmap of nulls, a byte says that types follow.
  skip(Math.ceil(count / 8) + 1)
  const types: number[] = []
  while (types.length < count && at < payload.length) {
    types.push(payload[at]!)
    skip(2)
    skip(number())
  }
  for (const [i, type] of types.entries())
    if (((payload[nulls + (i >> 3)] ?? 0) & (1 << (i & 7))) === 0) skip(VALUE_BYTES[type] ?? number())
  return types.length === count && at <= payload.length ? at : undefined
}
