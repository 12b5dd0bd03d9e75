/** A machine that is no host of the region: it has clients, and the servers that the region calls. */

import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { type Connection, createConnection } from 'mysql2/promise'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { spliceTcp } from '../../../src/ipc/splice.ts'
import { SOCKET_OPTIONS } from '../../../src/ipc/tcp-options.ts'
import type { Signing } from '../api/signed-request.ts'
import { pause } from '../harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from './hosts-region.ts'
import type { NetworkHost } from './network.ts'

/** Repeats an attempt until it succeeds, as applications do. @throws an error with the last one as its cause */
export async function eventually<T>(what: string, attempt: () => Promise<T>): Promise<T> {
  for (const endMs = performance.now() + SETTLE_MS_MAX; ; await pause(500)) {
    try {
      return await attempt()
    } catch (cause) {
      if (performance.now() > endMs) throw new Error(what, { cause })
    }
  }
}

export const authorityFile = ({ home }: RegionHost): string => join(home.root, 'authority.crt')

/** The API of a host, for the test's own clients. */
export async function apiOf({ home, machine }: RegionHost): Promise<Signing> {
  const { id, secret } = await readAccessKey(homeAt(home.root))
  const endpoint = `http://127.0.0.1:${await machine.forward('127.0.0.1', 8200)}`
  return { endpoint, region: 'local-1', credentials: { accessKeyId: id, secretAccessKey: secret } }
}

/** Lets the hosts reach a server of the test through a machine. @param url at 127.0.0.1 @returns its URL for them */
export async function offer(machine: NetworkHost, url: string): Promise<string> {
  const server = createServer(SOCKET_OPTIONS, (client) => {
    const target = connect({ ...SOCKET_OPTIONS, host: '127.0.0.1', port: Number(new URL(url).port) })
    // The connection of a host that has lost power never ends.
    for (const socket of [client, target]) socket.unref().on('error', () => socket.destroy())
    spliceTcp(client, target)
  })
  // With an address, Node would open the socket later, in the test's own network.
  await once(machine.namespace.inside(() => server.listen(0)).unref(), 'listening')
  return `http://${machine.address}:${(server.address() as AddressInfo).port}`
}

/** Gives a machine a `/etc/resolv.conf` of its own. */
export async function useDnsServers({ machine, home }: RegionHost, servers: readonly string[]): Promise<void> {
  const file = join(home.root, 'resolv.conf')
  writeFileSync(file, `${servers.map((address) => `nameserver ${address}\n`).join('')}options timeout:1\n`)
  await machine.run(['mount', '--bind', file, '/etc/resolv.conf'])
}

/** Resolves a name as the programs of a machine do. */
export const resolveOn = async (machine: NetworkHost, name: string): Promise<string> =>
  (await machine.run(['getent', 'ahostsv4', name])).split(' ')[0] ?? ''

export interface MysqlTarget {
  readonly from: NetworkHost
  readonly name: string
  readonly address: string
  readonly user: string
  readonly password: string
  readonly authority: string
}

/** The options with which `mysql2` connects from a machine, and verifies the name of the server. */
export const mysqlOptions = ({ from, name, address, user, password, authority }: MysqlTarget) => ({
  ...{ host: name, user, password, connectTimeout: 5000 },
  stream: () => Object.assign(from.connect(address, 3306), { allowHalfOpen: false }),
  ssl: { ca: readFileSync(authority, 'utf8'), verifyIdentity: true },
  // Tokens of IAM are sent as they are.
  authPlugins: { mysql_clear_password: () => () => Buffer.from(`${password}\0`) },
})

/** Runs statements in a new session. @returns the first value of the last one */
export async function askMysql(target: MysqlTarget, ...statements: readonly string[]): Promise<string> {
  const session: Connection = await createConnection(mysqlOptions(target))
  try {
    let rows: unknown
    for (const sql of statements) [rows] = await session.query({ sql, rowsAsArray: true, timeout: 60_000 })
    return Array.isArray(rows) ? `${rows[0]?.[0]}` : ''
  } finally {
    session.destroy()
  }
}
