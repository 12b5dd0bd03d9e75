import type pg from 'pg'
import { EndpointClient } from '../load/endpoint-client.ts'
import type { Writer } from './dialects.ts'

/** Far above any pause that a test expects. */
const ANSWER_MS_MAX = 30_000

/** A PostgreSQL endpoint as a writer. @param config is called for each connection, since ports and tokens change */
export function postgresWriter(name: string, config: () => pg.ClientConfig | Promise<pg.ClientConfig>): Writer {
  return {
    name,
    async connect() {
      const timeouts = { connectionTimeoutMillis: ANSWER_MS_MAX, query_timeout: ANSWER_MS_MAX }
      const client = await EndpointClient.connect({ ...timeouts, ...(await config()) })
      return { query: async (statement) => (await client.query(statement)).rows, drop: () => client.drop() }
    },
  }
}
