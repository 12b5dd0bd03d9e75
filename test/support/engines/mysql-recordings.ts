/** The recorded traffic of `mysql-traffic.ts`. `node scripts/record-mysql-traffic.ts` records it again. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { zstdDecompressSync } from 'node:zlib'

export const TRAFFIC_FILE = join(import.meta.dirname, '../../fixtures/mysql-traffic.json.zst')

/** The bytes of each session as `latin1`, by turns: the server's greeting, the client's login, and so on. */
export type Recordings = Record<string, string[]>

export const readRecordings = (): (readonly [name: string, turns: Buffer[]])[] =>
  Object.entries(JSON.parse(zstdDecompressSync(readFileSync(TRAFFIC_FILE)).toString()) as Recordings).map(
    ([name, turns]) => [name, turns.map((turn) => Buffer.from(turn, 'latin1'))],
  )
