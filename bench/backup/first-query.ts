/** The time until the first query of clusters that are restored, cloned or rewound, and of earlier states. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { whenWeEnd } from '../../test/support/harness/child-processes.ts'
import { pause } from '../../test/support/harness/waiting.ts'
import { type EngineName, withAdministrator } from '../../test/support/load/timed-load.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import type { BenchTable } from '../table.ts'
import { untilStored } from './cost.ts'

export interface QuerySettings {
  readonly engine: EngineName
  /** The size of the data. */
  readonly gib: number
  /** With one, restored snapshots never read the volume of their source. */
  readonly copies: number
}

const ROW_BYTES = 1900
const ROWS_PER_GIB = Math.floor(2 ** 30 / ROW_BYTES)
/** Rows of one statement. */
const BATCH = 20_000
/** Time that is rewound. */
const BACK_S = 20

const CLIENT: Readonly<Record<EngineName, readonly [string, string]>> = {
  postgres: ['psql', '-c'],
  mysql: ['mysql', '-e'],
}

const ROWS: Readonly<Record<EngineName, (first: number) => string>> = {
  postgres: (first) => `SELECT id, repeat(md5(id::text), 57) FROM generate_series(${first}, ${first + BATCH - 1}) id`,
  mysql: (first) =>
    `WITH RECURSIVE n (id) AS (SELECT ${first} UNION ALL SELECT id + 1 FROM n WHERE id < ${first + BATCH - 1})
     SELECT id, repeat(sha2(id, 256), 29) FROM n`,
}

/** @returns when the last row was written */
async function fill(home: RegionHome, { engine, gib }: QuerySettings): Promise<number> {
  return withAdministrator(home, engine, async (query) => {
    await query('CREATE SCHEMA filled')
    await query('CREATE TABLE filled.rows_ (id int PRIMARY KEY, text varchar(2000))')
    if (engine === 'mysql') await query(`SET cte_max_recursion_depth = ${BATCH}`)
    for (let first = 0; first < gib * ROWS_PER_GIB; first += BATCH)
      await query(`INSERT INTO filled.rows_ ${ROWS[engine](first)}`)
    const writtenMs = Date.now()
    if (engine === 'postgres') await query('CHECKPOINT')
    return writtenMs
  })
}

const COPY_MS_MAX = 1_200_000

/**
 * Waits for a complete copy that is newer than a time, since a restore without it applies the log of a load.
 * @param store its names of complete copies end with their times
 */
async function untilCopied(store: string, sinceMs: number): Promise<void> {
  const isCopied = (): boolean =>
    readdirSync(store, { recursive: true, encoding: 'utf8' }).some(
      (path) => Number(/\/base-[^/]*-(\d+)$/.exec(path)?.[1]) > sinceMs,
    )
  for (const endMs = Date.now() + COPY_MS_MAX; !isCopied(); await pause(1000))
    if (Date.now() > endMs) throw new Error('no complete copy was stored after the load')
}

/** Measures a region with one cluster. */
export async function measureFirstQueries(settings: QuerySettings, log: (line: string) => void): Promise<BenchTable> {
  const { engine, gib, copies } = settings
  const store = mkdtempSync(join(tmpdir(), 'borealis-backup-'))
  whenWeEnd(() => rmSync(store, { recursive: true, force: true }))
  let home = await RegionHome.make(['--engine', engine, '--copies', `${copies}`])
  const rows: BenchTable['rows'][number][] = []
  const run = async (...args: readonly string[]): Promise<string> => {
    const { status, output } = await home.borealis(...args)
    if (status !== 0) throw new Error(`borealis ${args.join(' ')}: ${output}`)
    return output
  }
  const [client, option] = CLIENT[engine]
  const ask = (cluster: string, ...more: readonly string[]) => [client, cluster, ...more, option, 'SELECT 1']
  const measure = async (name: string, ...commands: readonly (readonly string[])[]): Promise<void> => {
    const startedMs = performance.now()
    for (const command of commands) await run(...command)
    const seconds = (performance.now() - startedMs) / 1000
    log(`${name}: ${seconds.toFixed(1)} s`)
    rows.push({ name, values: [seconds] })
  }
  try {
    home.environment.BOREALIS_BACKUP_STORE = store
    await home.up()
    log(`writing ${gib} GiB`)
    const writtenMs = await fill(home, settings)
    log('waiting for the first complete copies')
    await untilStored(home)
    await run('snapshot', 'create', 'demo', 'one')
    await pause(BACK_S * 1500)
    const ago = `${BACK_S} seconds ago`
    await measure('query of the present', ask('demo'))
    await measure('query of the past', ask('demo', '--at', ago))
    await measure('clone', ['cluster', 'branch', 'demo', 'clone'], ask('clone'))
    await run('cluster', 'delete', 'clone')
    await measure('backtrack', ['backtrack', 'demo', ago], ask('demo'))
    await measure('snapshot restored', ['snapshot', 'restore', 'one', 'restored'], ask('restored'))
    const key = (await run('snapshot', 'key')).trim()
    log('waiting for a complete copy')
    await untilCopied(store, writtenMs)
    await home[Symbol.asyncDispose]()
    log('starting a region without the old home')
    home = await RegionHome.make(['--no-demo', '--copies', `${copies}`])
    home.environment.BOREALIS_RECOVERY_KEY = key
    await home.up()
    await measure('restored from the store alone', ['restore', 'demo', '--from', store], ask('demo'))
    // While the data is still being copied.
    await measure('reader of the restored cluster', ['instance', 'create', 'demo'])
    return {
      title: `time until the first query, ${engine}, ${gib} GiB`,
      compared: 'commands and a client, one after the other, without other load',
      settings: { engine, gib, copies },
      columns: [{ name: 'time', unit: 's' }],
      ratio: { column: 'time', baseline: 'query of the present', better: 'lower' },
      rows,
    }
  } finally {
    await home[Symbol.asyncDispose]()
    rmSync(store, { recursive: true, force: true })
  }
}
