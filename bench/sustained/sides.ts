/** Starts the compared servers. Those on a volume are clusters of a region, with default settings. */
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { socketFile } from '../../src/engine/mysql/files/socket-file.ts'
import { ADMINISTRATOR } from '../../src/engine/mysql/sql/user-names.ts'
import { BUFFERS_SHARE } from '../../src/engine/postgres/defaults/settings.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import type { InstanceStatus } from '../../src/region/status/region-status.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { untilStored } from '../backup/cost.ts'
import { alone, withStandbys } from '../pgbench/sides.ts'
import { onDisk, withReplicas } from '../sysbench/sides.ts'
import { mysqlServer, postgresServer, type Server } from './servers.ts'
import type { EngineName, Setup, SideName } from './settings.ts'

export interface Side extends AsyncDisposable {
  readonly server: Server
  readonly home?: RegionHome
  /** The directory of the backup store. */
  readonly store?: string
}

export function serverOf(home: RegionHome, engine: EngineName, { name, port }: InstanceStatus): Server {
  const socketFolder = join(home.root, 'instances', name, 'run')
  return engine === 'mysql'
    ? mysqlServer({ socket: socketFile(socketFolder), user: ADMINISTRATOR })
    : postgresServer({ socketFolder, port, user: SUPERUSER })
}

async function onLocalDisk(name: SideName, folder: string, setup: Setup, stack: AsyncDisposableStack): Promise<Server> {
  if (setup.engine === 'mysql') {
    const settings = { ...setup, sides: [] }
    const side = await (name === 'ext4' ? onDisk(folder, settings) : withReplicas(folder, settings, [], false))
    stack.defer(() => side.stop())
    return mysqlServer(side.target)
  }
  const settings = { ...setup, memoryFolder: undefined, buffersBytes: setup.memoryMib * 2 ** 20 * BUFFERS_SHARE }
  const side = await (name === 'ext4' ? alone(name, folder, settings) : withStandbys(folder, settings, 0, [], 1))
  stack.defer(() => side.stop())
  return postgresServer(side.reach)
}

async function inRegion(name: SideName, folder: string, { engine, memoryMib }: Setup, stack: AsyncDisposableStack) {
  const readers = name === 'reader' || name === 'promoted' ? '1' : '0'
  const options = ['--engine', engine, '--memory-mib', `${memoryMib}`, '--readers', readers]
  const home = stack.use(await RegionHome.make([...options, '--copies', '6'], folder))
  const store = join(folder, 'store')
  if (name === 'backup') {
    mkdirSync(store)
    home.environment.BOREALIS_BACKUP_STORE = store
  }
  await home.up()
  if (name === 'promoted') await home.succeeds('failover', 'demo')
  if (name === 'backup') await untilStored(home)
  return { home, server: serverOf(home, engine, await home.writer()), ...(name === 'backup' && { store }) }
}

export async function startSide(name: SideName, setup: Setup): Promise<Side> {
  await using stack = new AsyncDisposableStack()
  const folder = join(setup.folder, name)
  mkdirSync(folder, { mode: 0o755 })
  stack.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
  const isLocal = name === 'ext4' || name === 'standbys'
  const side = isLocal
    ? { server: await onLocalDisk(name, folder, setup, stack) }
    : await inRegion(name, folder, setup, stack)
  const owned = stack.move()
  return { ...side, [Symbol.asyncDispose]: () => owned.disposeAsync() }
}
