/** The space that backups take for the same load, compared with pgBackRest. */
import { spawn } from 'node:child_process'
import { chmodSync, chownSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { engineAccount } from '../../src/system/process/account.ts'
import { installed } from '../../test/support/engines/postgres-instance.ts'
import { endWithUs, whenWeEnd } from '../../test/support/harness/child-processes.ts'
import { pause } from '../../test/support/harness/waiting.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { DiskServer } from '../pgbench/disk-server.ts'
import { bulkLoad, type Reach, runLoad } from '../pgbench/load.ts'
import { ask, diskPlace } from '../pgbench/sides.ts'
import type { BenchRow, BenchTable } from '../table.ts'
import { reachOf, untilStored } from './cost.ts'

export interface StoredSettings {
  /** The path of the program pgbackrest. */
  readonly program: string
  readonly scale: number
  readonly seconds: number
}

const CLIENTS = 8
/** The newest one that Debian's pgBackRest 2.45 knows. */
const VERSION = '15'
/** Until all log of the load is stored. */
const SETTLE_MS = 30_000
const KIB = 1024

function sizeOf(folder: string): number {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return files.reduce((sum, name) => {
    const stats = lstatSync(join(folder, name), { throwIfNoEntry: false })
    return sum + (stats?.isFile() ? stats.size : 0)
  }, 0)
}

const walPosition = async (reach: Reach): Promise<number> =>
  Number((await ask(reach, "SELECT pg_current_wal_lsn() - '0/0' AS at"))[0]?.at)

/**
 * @param settle resolves when the log of the load is stored
 * @param backUp stores what has changed since the last complete copy
 */
async function measure(
  name: string,
  reach: Reach,
  folder: string,
  seconds: number,
  settle: () => Promise<unknown>,
  backUp: () => Promise<unknown>,
): Promise<BenchRow> {
  const [before, walBefore] = [sizeOf(folder), await walPosition(reach)]
  const { transactions } = await runLoad(reach, 'tpc-b', CLIENTS, seconds)
  const wal = (await walPosition(reach)) - walBefore
  await settle()
  const logged = sizeOf(folder)
  await backUp()
  const bytes = [wal, logged - before, sizeOf(folder) - logged]
  return { name, values: [transactions, ...bytes.map((each) => each / transactions / KIB)] }
}

async function measureBorealis({ scale, seconds }: StoredSettings, folder: string): Promise<BenchRow> {
  const home = await RegionHome.make(['--no-demo'])
  home.environment.BOREALIS_BACKUP_STORE = folder
  const run = async (...args: readonly string[]): Promise<void> => {
    const { status, output } = await home.borealis(...args)
    if (status !== 0) throw new Error(`borealis ${args.join(' ')}: ${output}`)
  }
  try {
    await home.up()
    await run('cluster', 'create', 'demo', '--engine-version', VERSION, '--readers', '0')
    const reach = await reachOf(home)
    await bulkLoad(reach, scale)
    await untilStored(home)
    await run('snapshot', 'create', 'demo', 'first')
    await pause(SETTLE_MS)
    return await measure(
      'Borealis',
      reach,
      folder,
      seconds,
      () => pause(SETTLE_MS),
      () => run('snapshot', 'create', 'demo', 'second'),
    )
  } finally {
    await home[Symbol.asyncDispose]()
  }
}

async function measurePgBackRest({ program, scale, seconds }: StoredSettings, folder: string): Promise<BenchRow> {
  const account = engineAccount()
  const place = await diskPlace(join(folder, 'server'), { buffersBytes: 128 << 20 })
  const server = new DiskServer({ ...place, binaries: await installed(VERSION) })
  await server.create()
  const repository = join(folder, 'repository')
  // It refuses options that a command does not need.
  const options = [
    ...['--stanza=main', `--repo1-path=${repository}`, `--pg1-path=${join(folder, 'server/data')}`],
    ...['--no-config', `--lock-path=${join(folder, 'lock')}`, '--log-level-file=off', '--log-level-console=error'],
  ]
  const connection = [
    ...[`--pg1-socket-path=${server.reach.socketFolder}`, `--pg1-port=${place.port}`],
    `--pg1-user=${server.reach.user}`,
  ]
  const compression = '--compress-type=zst'
  // The log of the bulk load may not be archived yet.
  const backup = [compression, '--start-fast', '--archive-timeout=900']
  for (const each of ['repository', 'lock']) {
    mkdirSync(join(folder, each))
    if (account !== undefined) chownSync(join(folder, each), account.uid, account.gid)
  }
  const run = (command: string, ...more: readonly string[]): Promise<void> =>
    new Promise((resolve, reject) => {
      const stdio = ['ignore', 'inherit', 'inherit'] as const
      const child = endWithUs(
        spawn(program, [...options, ...connection, ...more, command], { stdio: [...stdio], ...account }),
      )
      child.on('error', reject)
      child.on('close', (status) => (status === 0 ? resolve() : reject(new Error(`pgbackrest ${command} failed`))))
    })
  server.set('archive_mode', 'on')
  server.set('wal_level', 'replica')
  server.set('max_wal_senders', '2')
  server.set('archive_command', `${[program, ...options, compression].join(' ')} archive-push %p`)
  await server.start()
  try {
    await run('stanza-create')
    await bulkLoad(server.reach, scale)
    await run('backup', '--type=full', ...backup)
    const settle = async (): Promise<void> => {
      await ask(server.reach, 'SELECT pg_switch_wal()')
      await pause(SETTLE_MS)
    }
    await settle()
    return await measure('pgBackRest', server.reach, repository, seconds, settle, () =>
      run('backup', '--type=incr', ...backup),
    )
  } finally {
    await server.stop()
  }
}

export async function measureStoredBytes(settings: StoredSettings, log: (line: string) => void): Promise<BenchTable> {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-stored-'))
  chmodSync(folder, 0o711)
  whenWeEnd(() => rmSync(folder, { recursive: true, force: true }))
  const rows: BenchRow[] = []
  try {
    for (const [name, side] of Object.entries({ pgBackRest: measurePgBackRest, Borealis: measureBorealis })) {
      log(`measuring ${name}`)
      const own = join(folder, name)
      mkdirSync(own)
      rows.push(await side(settings, own))
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  const { program: _, ...load } = settings
  return {
    title: 'space that a TPC-B transaction takes in the backup',
    compared: 'continuous backup, and a snapshot or an incremental backup after the load; pgBackRest with zstd',
    settings: { PostgreSQL: VERSION, clients: CLIENTS, ...load },
    columns: [
      { name: 'transactions', unit: '' },
      { name: 'WAL', unit: 'KiB' },
      { name: 'log in the store', unit: 'KiB' },
      { name: 'next snapshot', unit: 'KiB' },
    ],
    ratio: { column: 'log in the store', baseline: 'pgBackRest', better: 'lower' },
    rows,
  }
}
