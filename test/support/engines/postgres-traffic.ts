/** The traffic between real drivers and PostgreSQL that `scripts/record-postgres-traffic.ts` has recorded. */
import { readFileSync, writeFileSync } from 'node:fs'
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'

export interface Chunk {
  readonly from: 'client' | 'server'
  readonly bytes: Buffer
}

type Recordings = Readonly<Record<string, readonly Chunk[]>>

const FILE = new URL('../../fixtures/postgres-traffic.json.zst', import.meta.url)

export function saveRecordings(recordings: Recordings): void {
  const json = JSON.stringify(recordings, (key, value) =>
    key === 'bytes' ? Buffer.from(value.data).toString('latin1') : value,
  )
  writeFileSync(FILE, zstdCompressSync(json))
}

export const loadRecordings = (): Recordings =>
  JSON.parse(`${zstdDecompressSync(readFileSync(FILE))}`, (key, value) =>
    key === 'bytes' ? Buffer.from(value, 'latin1') : value,
  )

/** Cuts bytes into pieces of the given lengths, and the rest. */
export function cut(bytes: Buffer, lengths: readonly number[]): Buffer[] {
  let at = 0
  const pieces = lengths.map((length) => {
    at += length
    return bytes.subarray(at - length, at)
  })
  return [...pieces, bytes.subarray(at)].filter(({ length }) => length > 0)
}
