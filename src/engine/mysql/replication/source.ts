/** Connects a reader to its writer, by the transactions that it lacks. */
import type { EngineAddress } from '../../interface/database-engine.ts'
import { replicationTls } from '../parameters/configuration.ts'
import { literal, type Query } from '../sql/session.ts'
import { REPLICATION_USER } from '../sql/user-names.ts'

/** The time without an answer or a heartbeat after which the reader connects again: the writer may have been replaced. */
const SILENT_SECONDS_MAX = 4
const HEARTBEAT_SECONDS = 1
/** The pause between two attempts to connect: the least that MySQL allows. */
const CONNECT_SECONDS = 1

function sourceOptions({ host, port }: EngineAddress, runFolder: string): string {
  const tls = replicationTls(runFolder)
  const texts = {
    SOURCE_HOST: host,
    SOURCE_USER: REPLICATION_USER,
    SOURCE_SSL_CA: tls.authority,
    SOURCE_SSL_CERT: tls.certificate,
    SOURCE_SSL_KEY: tls.key,
  }
  const numbers = {
    SOURCE_PORT: port,
    SOURCE_AUTO_POSITION: 1,
    SOURCE_SSL: 1,
    // The certificate has the address of the writer.
    SOURCE_SSL_VERIFY_SERVER_CERT: 1,
    SOURCE_CONNECT_RETRY: CONNECT_SECONDS,
    // 0 is the least that allows no further attempt; this is MySQL's largest number.
    SOURCE_RETRY_COUNT: 2 ** 32 - 1,
    SOURCE_HEARTBEAT_PERIOD: HEARTBEAT_SECONDS,
  }
  return [
    ...Object.entries(texts).map(([name, value]) => `${name} = ${literal(value)}`),
    ...Object.entries(numbers).map(([name, value]) => `${name} = ${value}`),
  ].join(', ')
}

/** @param source null: there is no writer */
export async function replicateFrom(query: Query, source: EngineAddress | null, runFolder: string): Promise<void> {
  await query('STOP REPLICA')
  if (source === null) return
  await query(`SET GLOBAL replica_net_timeout = ${SILENT_SECONDS_MAX}`)
  await query(`CHANGE REPLICATION SOURCE TO ${sourceOptions(source, runFolder)}`)
  await query('START REPLICA')
}

/**
 * The control plane repeats the request to follow a writer until changes arrive. Each request interrupts the connection that is being
 * made, so a repetition is ignored if the server soon tries again by itself.
 */
export class FollowRequests {
  #last: { readonly text: string; readonly atMs: number } | undefined

  /** @returns whether the request has to be carried out */
  isNew(source: EngineAddress | null, nowMs: number): boolean {
    const text = JSON.stringify(source && [source.host, source.port])
    if (this.#last?.text === text && nowMs - this.#last.atMs < CONNECT_SECONDS * 1000) return false
    this.#last = { text, atMs: nowMs }
    return true
  }
}
