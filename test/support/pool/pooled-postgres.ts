/** A PostgreSQL server without a region, optionally with a standby, and pools in front of it. */
import { chown, writeFile } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { cancelKey } from '../../../src/engine/postgres/wire/startup-requests.ts'
import { createAuthority, issueServer } from '../../../src/system/crypto/certificates.ts'
import { engineAccount } from '../../../src/system/process/account.ts'
import { PlainPostgres } from '../engines/plain-postgres.ts'
import { WireClient } from '../engines/postgres-wire.ts'
import { until } from '../harness/waiting.ts'
import { type PoolChanges, randomLoopback, secretLogins, TestPool } from './pool-process.ts'

export const APP = { user: 'app', password: 'secret', database: 'app' }
const PORT = 5432
const HBA = 'local all all trust\nlocal replication all trust\nhost all all all scram-sha-256\n'
const validity = { nowMs: Date.now(), days: 2 }
const authority = createAuthority('test servers', validity)

async function startServer(host: string, settings: Record<string, string>, primary?: PlainPostgres) {
  const server = await PlainPostgres.create(
    { listen_addresses: host, ssl: 'on', fsync: 'off', password_encryption: 'scram-sha-256', ...settings },
    primary,
  )
  const { certificate, key } = issueServer(authority, ['localhost', host], validity)
  const files = {
    'server.crt': certificate,
    'server.key': key,
    'pg_hba.conf': HBA,
    ...(primary && { 'standby.signal': '' }),
  }
  const account = engineAccount()
  for (const [name, text] of Object.entries(files)) {
    const path = join(server.folder, 'data', name)
    await writeFile(path, text, { mode: 0o600 })
    if (account !== undefined) await chown(path, account.uid, account.gid)
  }
  await server.start()
  return server
}

export async function connect(options: pg.ClientConfig): Promise<pg.Client & AsyncDisposable> {
  const client = new pg.Client({ ...APP, ssl: false, ...options }).on('error', () => {})
  await client.connect()
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
}

/** Logs in with node-postgres, and takes over its socket. */
export async function connectWire(options: pg.ClientConfig): Promise<WireClient> {
  const client = await connect(options)
  const socket = client.connection.stream as Socket
  const wire = new WireClient(socket.off('data', socket.listeners('data')[0] as never).pause())
  wire.key = cancelKey(Reflect.get(client, 'processID'), Reflect.get(client, 'secretKey'))
  return wire
}

export class PooledPostgres {
  readonly direct = { host: randomLoopback(), port: PORT }
  readonly directReader = { host: randomLoopback(), port: PORT }
  readonly ca = authority.certificate
  writer!: PlainPostgres
  reader: PlainPostgres | undefined

  /** Creates the user `app`, which is a member of `staff` and owns the database `app`. */
  static async start({ hasReader = false } = {}): Promise<PooledPostgres> {
    const servers = new PooledPostgres()
    const writer = await startServer(servers.direct.host, { wal_keep_size: '256MB' })
    servers.writer = writer
    await servers.administer(
      `CREATE ROLE staff; CREATE ROLE app LOGIN CREATEDB PASSWORD '${APP.password}' IN ROLE staff`,
    )
    await servers.administer('CREATE DATABASE app OWNER app')
    if (!hasReader) return servers
    await servers.administer('CHECKPOINT')
    const primary_conninfo = `host=${writer.folder} user=${writer.address.superuser}`
    servers.reader = await startServer(
      servers.directReader.host,
      { primary_conninfo, hot_standby_feedback: 'on' },
      writer,
    )
    return servers
  }

  /** Runs SQL as the superuser. */
  async administer(sql: string, server = this.writer, database = 'postgres'): Promise<pg.QueryResult['rows']> {
    await using client = await connect({ host: server.folder, user: server.address.superuser, database })
    return (await client.query(sql)).rows
  }

  /** Waits until the standby has all commits. */
  async catchUp(): Promise<void> {
    const [{ lsn }] = await this.administer('SELECT pg_current_wal_lsn() lsn')
    const sql = `SELECT WHERE pg_last_wal_replay_lsn() >= '${lsn}'`
    await until('the standby has caught up', async () => (await this.administer(sql, this.reader)).length > 0)
  }

  /** @param connections the limit for each server */
  startPool(connections: number, changes: PoolChanges = {}, nodeOptions?: string[]): Promise<TestPool> {
    const settings = {
      authority: this.ca,
      writer: { name: 'writer', address: this.direct.host, port: PORT },
      readers: this.reader ? [{ name: 'reader', address: this.directReader.host, port: PORT }] : [],
      logins: secretLogins({ app: APP.password }),
      ...changes,
      limits: { connectionsPercent: connections, ...changes.limits },
    }
    return TestPool.start('postgres', settings, nodeOptions)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.reader?.remove()
    await this.writer.remove()
  }
}
