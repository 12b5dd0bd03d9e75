/** Starts the compared servers. */
import { join } from 'node:path'
import { MYSQL } from '../../src/engine/mysql/engine-kind.ts'
import { socketFile } from '../../src/engine/mysql/files/socket-file.ts'
import { withSession } from '../../src/engine/mysql/sql/session.ts'
import { ADMINISTRATOR } from '../../src/engine/mysql/sql/user-names.ts'
import { PlainMysql } from '../../test/support/engines/plain-mysql.ts'
import { until } from '../../test/support/harness/waiting.ts'
import type { NetworkHost } from '../../test/support/hosts/network.ts'
import { nodeProcesses } from '../pgbench/side.ts'
import { VolumeServer } from '../pgbench/volume-server.ts'
import type { Target } from './program.ts'
import type { SideName, SysbenchSettings } from './settings.ts'

const PORT = 13_307
export const SESSION_MS_MAX = 60_000

export interface MeasuredMysql {
  readonly name: SideName
  readonly target: Target
  /** Processes by their purpose. */
  readonly processes: Readonly<Record<string, readonly number[]>>
  /** Runs a statement as the administrator. */
  query(statement: string): Promise<unknown>
}

type ServerSettings = Pick<SysbenchSettings, 'folder' | 'sides' | 'memoryMib' | 'log'>

export interface MysqlSide extends MeasuredMysql {
  readonly volume?: VolumeServer
  stop(): Promise<void>
}

/** Loopback addresses in use. */
let addresses = 0
const nextAddress = (): string => `127.${120 + (process.pid % 8)}.${(process.pid >> 3) % 250}.${++addresses}`

export async function diskServer(
  folder: string,
  memoryMib: number,
  host?: NetworkHost,
  settings: Readonly<Record<string, string>> = {},
): Promise<PlainMysql> {
  const loopback = nextAddress()
  const address = host?.address ?? loopback
  using _ = host?.namespace.visit()
  return await PlainMysql.start({ folder, memoryMib, address, port: PORT, serverId: addresses, settings })
}

export async function onDisk(folder: string, { memoryMib }: ServerSettings): Promise<MysqlSide> {
  const server = await diskServer(folder, memoryMib)
  return {
    name: 'ext4',
    target: { socket: server.socket, user: ADMINISTRATOR },
    processes: { MySQL: [server.pid] },
    query: (statement) => server.query((query) => query(statement)),
    stop: () => server.stop(),
  }
}

const REPLICA_PASSWORD = 'for-a-benchmark'
const REPLICAS = ['b', 'c']
/** Longer than any load: a source must not continue without its replicas. */
const WAIT_MS = 600_000

/**
 * A commit is acknowledged when the source and both replicas have its binary log on their disks.
 * @param hosts of the source and the replicas; without them, all are on loopback
 * @param syncsRelayLog false: the replicas only have it in their page cache, as usual, and lose it in a power cut
 */
export async function withReplicas(
  folder: string,
  { memoryMib }: ServerSettings,
  hosts: readonly NetworkHost[] = [],
  syncsRelayLog = true,
): Promise<MysqlSide> {
  const source = await diskServer(join(folder, 'source'), memoryMib, hosts[0], {
    'plugin-load-add': 'semisync_source.so',
  })
  await source.query(async (query) => {
    await query(`CREATE USER replica@'%' IDENTIFIED BY '${REPLICA_PASSWORD}'`)
    await query(`GRANT REPLICATION SLAVE ON *.* TO replica@'%'`)
    await query(`SET GLOBAL rpl_semi_sync_source_timeout = ${WAIT_MS}`)
    await query(`SET GLOBAL rpl_semi_sync_source_wait_for_replica_count = ${REPLICAS.length}`)
    await query('SET GLOBAL rpl_semi_sync_source_enabled = ON')
  })
  const replicas: PlainMysql[] = []
  for (const [i, name] of REPLICAS.entries()) {
    const replica = await diskServer(join(folder, name), memoryMib, hosts[i + 1], {
      'plugin-load-add': 'semisync_replica.so',
      'loose-rpl_semi_sync_replica_enabled': 'ON',
      ...(syncsRelayLog && { sync_relay_log: '1' }),
    })
    replicas.push(replica)
    await replica.query(async (query) => {
      await query(`CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${source.options.address}', SOURCE_PORT = ${PORT},
        SOURCE_USER = 'replica', SOURCE_PASSWORD = '${REPLICA_PASSWORD}', SOURCE_AUTO_POSITION = 1,
        GET_SOURCE_PUBLIC_KEY = 1, SOURCE_CONNECT_RETRY = 1`)
      await query('START REPLICA')
    })
  }
  await until('both replicas are connected', async () => {
    const [row] = await source.query((query) => query("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'"))
    return Number(row?.Value) === REPLICAS.length
  })
  const servers = [source, ...replicas]
  return {
    name: syncsRelayLog ? 'replicas' : 'unsynced-replicas',
    target: { socket: source.socket, user: ADMINISTRATOR },
    processes: { MySQL: servers.map(({ pid }) => pid) },
    query: (statement) => source.query((query) => query(statement)),
    stop: async () => {
      await Promise.all(servers.map((server) => server.stop()))
    },
  }
}

async function onVolume(folder: string, { memoryMib }: ServerSettings): Promise<MysqlSide> {
  const server = await VolumeServer.start({
    folder,
    copies: 6,
    engine: { name: MYSQL.name, version: MYSQL.versions.select().name, memoryMib, administrator: ADMINISTRATOR },
    address: nextAddress(),
    port: PORT,
    delays: undefined,
  })
  return {
    name: 'volume',
    volume: server,
    target: { socket: socketFile(server.reach.socketFolder), user: ADMINISTRATOR },
    get processes() {
      return { MySQL: [server.enginePid], instance: nodeProcesses(server.instancePid), zones: server.zonePids }
    },
    query: (statement) => withSession(server.reach.socketFolder, SESSION_MS_MAX, (query) => query(statement)),
    stop: () => server.stop(),
  }
}

const START = {
  ext4: onDisk,
  volume: onVolume,
  replicas: withReplicas,
  'unsynced-replicas': (folder: string, settings: ServerSettings) => withReplicas(folder, settings, [], false),
} as const

/** Starts the servers one after another, and always stops them. */
export async function withSides<T>(
  settings: ServerSettings,
  use: (sides: readonly MysqlSide[]) => Promise<T>,
): Promise<T> {
  const sides: MysqlSide[] = []
  try {
    for (const name of settings.sides) {
      settings.log(`starting ${name}`)
      sides.push(await START[name](join(settings.folder, name), settings))
    }
    return await use(sides)
  } finally {
    for (const side of sides) await side.stop()
  }
}
