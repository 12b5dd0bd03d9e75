/** Uses a DB proxy as applications do: by the URL that `borealis proxy url` prints. */
import mysql from 'mysql2/promise'
import pg from 'pg'
import { succeeds } from '../global/paired-regions.ts'
import type { RegionHome } from '../region/region-home.ts'

export const proxyUrl = async (home: RegionHome, ...args: readonly string[]): Promise<string> =>
  (await succeeds(home, 'proxy', 'url', ...args)).trim()

/** Runs a statement in a new session. @returns the first value of its result */
export async function queryUrl(url: string, sql: string): Promise<string> {
  if (url.startsWith('mysql:')) {
    const client = await mysql.createConnection({ uri: url, connectTimeout: 120_000 })
    const [rows] = await client.query<mysql.RowDataPacket[]>({ sql, rowsAsArray: true }).finally(() => client.destroy())
    return `${rows[0]?.[0]}`
  }
  const client = new pg.Client(url)
  await client.on('error', () => {}).connect()
  const { rows } = await client.query({ text: sql, rowMode: 'array' }).finally(() => client.end())
  return `${rows[0]?.[0]}`
}
