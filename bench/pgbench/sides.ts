/** Starts the compared servers. */
import { join } from 'node:path'
import pg from 'pg'
import { DEFAULT_ENGINE } from '../../src/engine/engines.ts'
import { BUFFERS_SHARE } from '../../src/engine/postgres/defaults/settings.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import type { CopyCount } from '../../src/protocol/group.ts'
import { installed } from '../../test/support/engines/postgres-instance.ts'
import type { NetworkHost } from '../../test/support/hosts/network.ts'
import { Delays } from './delays.ts'
import { DiskServer, type ServerPlace } from './disk-server.ts'
import type { Reach } from './load.ts'
import type { Settings, SideName } from './settings.ts'
import { type Counters, nodeProcesses, type Side } from './side.ts'
import { VolumeServer } from './volume-server.ts'

const PORT = 15_432
const MIB = 1 << 20

/** What servers are started with. */
export type ServerSettings = Pick<Settings, 'folder' | 'memoryFolder' | 'buffersBytes' | 'log'>

/** The number of loopback addresses in use. 127.0.0.1 is left to other programs. */
let addresses = 0
const nextAddress = (): string => `127.${80 + (process.pid % 40)}.${(process.pid >> 6) % 250}.${++addresses}`

/** Runs one statement. */
export async function ask(reach: Reach, statement: string): Promise<Readonly<Record<string, unknown>>[]> {
  const { socketFolder, port, user } = reach
  const client = new pg.Client({ host: socketFolder, port, user, database: 'postgres' })
  await client.connect()
  try {
    return (await client.query(statement)).rows
  } finally {
    await client.end()
  }
}

/** The engine's own write counters. A WAL write with `open_datasync` is also a sync. */
async function engineCounters(reach: Reach): Promise<Counters> {
  const [row = {}] = await ask(
    reach,
    `SELECT wal_bytes AS "WAL bytes", wal_write AS "WAL writes",
       CASE current_setting('wal_sync_method') WHEN 'open_datasync' THEN wal_write ELSE wal_sync END AS "WAL syncs",
       (SELECT sum(coalesce(writes, 0) + coalesce(extends, 0)) FROM pg_stat_io) AS "page writes",
       (SELECT sum(coalesce(fsyncs, 0)) FROM pg_stat_io) AS "file syncs"
     FROM pg_stat_wal`,
  )
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, Number(value)]))
}

export async function diskPlace(
  folder: string,
  { buffersBytes }: Pick<Settings, 'buffersBytes'>,
): Promise<ServerPlace> {
  const memoryBytes = Math.ceil(buffersBytes / BUFFERS_SHARE)
  return { folder, binaries: await installed(), memoryBytes, address: nextAddress(), port: PORT }
}

async function restartOnDisk(server: DiskServer, whileStopped: () => Promise<void>): Promise<void> {
  await server.stop()
  await whileStopped()
  await server.start()
}

export async function alone(name: SideName, folder: string, settings: ServerSettings): Promise<Side> {
  const server = new DiskServer(await diskPlace(folder, settings))
  await server.create()
  await server.start()
  return {
    name,
    reach: server.reach,
    get engines() {
      return [server.pid]
    },
    others: {},
    counters: () => engineCounters(server.reach),
    restart: (whileStopped) => restartOnDisk(server, whileStopped),
    stop: () => server.stop(),
  }
}

/**
 * A commit is acknowledged when the writer and `quorum` of its two standbys have its WAL on their disks.
 * @param hosts of the writer and the standbys; without them, all are on loopback
 */
export async function withStandbys(
  folder: string,
  settings: ServerSettings,
  delayUs: number,
  hosts: readonly NetworkHost[] = [],
  quorum: 1 | 2 = 2,
): Promise<Side> {
  const serverOn = async (host: NetworkHost | undefined, name: string): Promise<DiskServer> => {
    const place = await diskPlace(join(folder, name), settings)
    return new DiskServer({ ...place, address: host?.address ?? place.address, namespace: host?.namespace })
  }
  const writer = await serverOn(hosts[0], 'writer')
  const { address, port } = writer.place
  await writer.create()
  // Writes the settings to the WAL, because standbys need at least the same `max_connections`.
  await writer.start()
  await writer.stop()
  const delays = delayUs === 0 ? undefined : new Delays(delayUs)
  const standbys: DiskServer[] = []
  for (const [i, zone] of ['b', 'c'].entries()) {
    const standby = await serverOn(hosts[i + 1], zone)
    const far = await delays?.to('tcp', `${address}:${port}`)
    const [host = address, through = `${port}`] = far?.split(':') ?? []
    await standby.copyOf(writer, { address: host, port: Number(through) })
    standbys.push(standby)
  }
  await writer.start()
  await Promise.all(standbys.map((standby) => standby.start()))
  await ask(writer.reach, 'SELECT 1')
  writer.set('synchronous_standby_names', `ANY ${quorum} (b, c)`)
  await ask(writer.reach, 'SELECT pg_reload_conf()')
  return {
    name: 'standbys',
    reach: writer.reach,
    get engines() {
      return [writer.pid, ...standbys.map(({ pid }) => pid)]
    },
    others: delays === undefined ? {} : { 'delay proxy': [delays.pid] },
    counters: () => engineCounters(writer.reach),
    restart: (whileStopped) => restartOnDisk(writer, whileStopped),
    stop: async () => {
      await writer.stop('SIGQUIT')
      await Promise.all(standbys.map((standby) => standby.stop('SIGQUIT')))
      await delays?.stop()
    },
  }
}

const COPIES: { readonly [S in SideName]?: CopyCount } = {
  volume: 6,
  'write-through': 6,
  'three-copies': 3,
  'one-copy': 1,
}

async function onVolume(
  name: SideName,
  copies: CopyCount,
  folder: string,
  settings: ServerSettings,
  delayUs: number,
): Promise<Side> {
  const delays = delayUs === 0 ? undefined : new Delays(delayUs)
  const { buffersBytes } = settings
  const server = await VolumeServer.start({
    folder,
    copies,
    engine: {
      name: DEFAULT_ENGINE.name,
      version: '17',
      memoryMib: Math.ceil(buffersBytes / BUFFERS_SHARE / MIB),
      administrator: SUPERUSER,
    },
    address: nextAddress(),
    port: PORT,
    delays,
    allowsWriteBack: name !== 'write-through',
  })
  const zones = server.zonePids
  return {
    name,
    reach: server.reach,
    volume: server,
    get engines() {
      return [server.enginePid]
    },
    get others() {
      return {
        instance: nodeProcesses(server.instancePid),
        zones,
        ...(delays === undefined ? {} : { 'delay proxy': [delays.pid] }),
      }
    },
    counters: async () => ({
      ...(await engineCounters(server.reach)),
      ...(await server.counters()),
    }),
    restart: (whileStopped) => server.restart(whileStopped),
    stop: async () => {
      await server.stop()
      await delays?.stop()
    },
  }
}

/** @param delayUs the additional delay of each message between zones */
function startSide(name: SideName, settings: ServerSettings, delayUs = 0): Promise<Side> {
  const folder = join(settings.folder, delayUs === 0 ? name : `${name}-far`)
  const copies = COPIES[name]
  if (copies !== undefined) return onVolume(name, copies, folder, settings, delayUs)
  if (name === 'standbys') return withStandbys(folder, settings, delayUs)
  if (name === 'ext4') return alone(name, folder, settings)
  if (settings.memoryFolder === undefined) throw new Error('there is no file system in memory: omit tmpfs from --sides')
  return alone(name, join(settings.memoryFolder, name), settings)
}

/** Starts the servers one after another, and always stops them. */
export async function withSides<T>(
  names: readonly SideName[],
  settings: ServerSettings,
  delayUs: number,
  use: (sides: readonly Side[]) => Promise<T>,
): Promise<T> {
  const sides: Side[] = []
  try {
    for (const name of names) {
      settings.log(`starting ${name}`)
      sides.push(await startSide(name, settings, delayUs))
    }
    return await use(sides)
  } finally {
    for (const side of sides) await side.stop()
  }
}
