// e2e: release
/**
 * The machine is lost under load, and its clusters are restored from the backup store alone:
 *
 *   node test/e2e/backup/lost-homes.test.ts [--rounds 2] [--engine postgres] [--engine mysql] [--seed S]
 *
 * In each round, clients write to a cluster with continuous backup into a folder or an S3 service with faults. At a random time, all
 * processes are killed and the home is deleted. A new region restores the cluster from the store: its newest state, or a random time.
 * Every transaction that was acknowledged before must exist, and none that was sent later. The next round continues with the restored
 * cluster.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { Random } from '../../../sim/random.ts'
import { openStore } from '../../../src/backup/repository/store-location.ts'
import { listStoredArchives } from '../../../src/jobs/archives/stored-archives.ts'
import { signal } from '../../../src/system/process/processes.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { S3_CREDENTIALS, S3Server } from '../../support/fakes/s3-server.ts'
import { whenWeEnd } from '../../support/harness/child-processes.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { type EngineName, TimedLoad } from '../../support/load/timed-load.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const LOAD_MS_MIN = 3000
const LOAD_MS_MAX = 20_000
/** On a busy machine. */
const BACKUP_MS_MAX = 300_000
/** The log has the time once a second; on a busy machine, it may be late. */
const EXACT_MS = 2500
/** Share of requests to the S3 service that fail in each way. */
const FAULT_CHANCE = 0.05
/** Slow enough for a reader to start before all data is copied. */
const READ_MS = 1000

interface Store extends AsyncDisposable {
  readonly location: string
  /** How long each read takes. */
  readMs?: number
}

async function openFolder(): Promise<Store> {
  const location = mkdtempSync(join(tmpdir(), 'borealis-lost-'))
  const remove = (): void => rmSync(location, { recursive: true, force: true })
  const forget = whenWeEnd(remove)
  return {
    location,
    [Symbol.asyncDispose]: async () => {
      forget()
      remove()
    },
  }
}

async function openService(random: Random): Promise<Store> {
  const server = await S3Server.start()
  server.fault = () => (random.chance(FAULT_CHANCE) ? random.pick(['busy', 'lost', 'cut'] as const) : undefined)
  return server
}

async function startRegion(store: Store, upArguments: readonly string[]): Promise<RegionHome> {
  const home = await RegionHome.make(['--memory-mib', '256', ...upArguments])
  Object.assign(home.environment, {
    BOREALIS_BACKUP_STORE: store.location,
    AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
  })
  await home.up()
  return home
}

async function run(home: RegionHome, ...args: readonly string[]): Promise<string> {
  const { status, output } = await home.borealis(...args)
  if (status !== 0) throw new Error(`borealis ${args.join(' ')}: ${output}`)
  return output.trim()
}

/** What can be restored of the cluster, as the store says. */
async function restorable(store: Store, key: string): Promise<{ readonly fromMs: number; readonly toMs: number }> {
  const { accessKeyId, secretAccessKey } = S3_CREDENTIALS
  const env = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey }
  const archives = await listStoredArchives(await openStore(store.location, {}, env), key)
  const range = archives.findLast(({ cluster }) => cluster.name === 'demo')?.ranges.at(-1)
  if (range === undefined) throw new Error('the store has no backup of the cluster')
  return range
}

const COPIES = ['1', '3', '6'] as const

class LostHomes {
  readonly #engine: EngineName
  readonly #random: Random
  #stores = 0
  #store!: Store
  #home!: RegionHome

  constructor(engine: EngineName, random: Random) {
    this.#engine = engine
    this.#random = random
  }

  #openStore(): Promise<Store> {
    return this.#stores++ % 2 === 0 ? openService(this.#random) : openFolder()
  }

  async start(): Promise<void> {
    this.#store = await this.#openStore()
    this.#home = await startRegion(this.#store, ['--engine', this.#engine, '--copies', this.#random.pick(COPIES)])
  }

  async round(): Promise<Readonly<Record<string, unknown>>> {
    const random = this.#random
    const [home, store] = [this.#home, this.#store]
    const load = await TimedLoad.start(home, this.#engine)
    const startedMs = Date.now()
    await until(
      'the store has a complete copy',
      async () => {
        await pause(200)
        return Date.parse((await home.status()).clusters[0]?.backup?.latest ?? '') > startedMs
      },
      BACKUP_MS_MAX,
    )
    await pause(random.magnitude(LOAD_MS_MIN, LOAD_MS_MAX))
    const key = await run(home, 'snapshot', 'key')
    const killedMs = Date.now()
    for (const pid of home.processes()) signal(pid, 'SIGKILL')
    await load.stop()
    await home[Symbol.asyncDispose]()

    const { fromMs, toMs } = await restorable(store, key)
    const atMs = random.chance(0.3) ? undefined : random.between(Math.max(fromMs, startedMs), toMs)
    const nextStore = await this.#openStore()
    const copies = random.pick(COPIES)
    const next = await startRegion(nextStore, ['--no-demo', '--copies', copies])
    this.#home = next
    next.environment.BOREALIS_RECOVERY_KEY = key
    const at = atMs === undefined ? [] : ['--at', new Date(atMs).toISOString()]
    store.readMs = random.pick([0, READ_MS])
    const restoredMs = performance.now()
    await run(next, 'restore', 'demo', '--from', store.location, ...at)
    const tookMs = Math.round(performance.now() - restoredMs)
    const problems = await load.check(next, (atMs ?? toMs) - EXACT_MS, atMs ?? killedMs)
    await run(next, 'instance', 'create', 'demo', 'demo-reader')
    const isCopied = (await next.status()).clusters[0]?.backup?.latest != null
    problems.push(...(await load.check(next, (atMs ?? toMs) - EXACT_MS, atMs ?? killedMs, 'demo-reader')))
    await until(
      'all data is copied',
      async () => {
        await pause(200)
        return (await next.status()).clusters[0]?.backup?.latest != null
      },
      BACKUP_MS_MAX,
    )
    const isService = store.location.startsWith('s3:')
    // Nothing may need the old store any more.
    await store[Symbol.asyncDispose]()
    this.#store = nextStore
    problems.push(...(await load.check(next, (atMs ?? toMs) - EXACT_MS, atMs ?? killedMs)))
    const lostMs = killedMs - toMs
    return {
      ...{ store: isService ? 's3' : 'folder', copies, acknowledged: load.acknowledged, loadMs: killedMs - startedMs },
      ...{
        lostMs,
        isCopied,
        restoredTo: atMs === undefined ? 'the end' : `${killedMs - atMs} ms before`,
        tookMs,
        problems,
      },
    }
  }

  async stop(): Promise<void> {
    await this.#home?.[Symbol.asyncDispose]()
    await this.#store?.[Symbol.asyncDispose]()
  }
}

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '2' },
    engine: { type: 'string', multiple: true, default: ['postgres', 'mysql'] },
    seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
  },
})
console.log(`seed ${values.seed}`)

for (const engine of values.engine as EngineName[]) {
  const skip = engine === 'mysql' && ((await mysqlProblem()) ?? false)
  it(`a cluster of ${engine} is restored from its store after the loss of its machine`, { skip }, async () => {
    const homes = new LostHomes(engine, new Random(Number(values.seed)).fork(engine))
    try {
      await homes.start()
      for (let round = 1; round <= Number(values.rounds); round++) {
        const report = await homes.round()
        console.log(JSON.stringify({ engine, round, ...report }))
        assert.deepEqual(report.problems, [])
      }
    } finally {
      await homes.stop()
    }
  })
}
