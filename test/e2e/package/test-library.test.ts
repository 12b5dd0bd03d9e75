// e2e: if-time
/** The library with which other projects start clusters for their tests. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { after, before, describe, it } from 'node:test'
import pg from 'pg'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { ControlStore } from '../../../src/records/clusters/control-store.ts'
import { startClusterWith } from '../../../src/testing/test-cluster.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { endWithUs } from '../../support/harness/child-processes.ts'
import { until } from '../../support/harness/waiting.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const REGION_PROGRAM = join(import.meta.dirname, '../../../src/testing/region-main.ts')
const USER_PROGRAM = join(import.meta.dirname, 'test-library-user.ts')

/** Temporary files and engines of one test, and what its processes have in their arguments. */
class Folder implements Disposable {
  readonly path = mkdtempSync(join(tmpdir(), 'bt-'))
  readonly environment: NodeJS.ProcessEnv
  /** The processes that use the library. */
  readonly users: ChildProcess[] = []

  constructor(engine: string, uid: number | undefined) {
    const cache = join(this.path, 'cache')
    const engines = enginesFolder(cache)
    mkdirSync(engines, { recursive: true })
    symlinkSync(engine, join(engines, basename(engine)))
    chmodSync(this.path, 0o755)
    if (uid !== undefined) for (const each of [this.path, cache, engines]) chownSync(each, uid, uid)
    this.environment = {
      ...process.env,
      TMPDIR: this.path,
      BOREALIS_CACHE: cache,
      NODE_COMPILE_CACHE: join(cache, 'node'),
    }
  }

  get homes(): string[] {
    return readdirSync(this.path).filter((name) => name.startsWith('borealis-test-'))
  }

  /** @returns how many clusters the region of the only home has */
  clusters(): number {
    const store = ControlStore.open(homeAt(join(this.path, this.homes[0] ?? '')).control)
    try {
      return store.clusters().length
    } finally {
      store.close()
    }
  }

  /** Those of its regions: they have a home in their arguments, or this folder in their environment. */
  get processes(): string[] {
    return readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .flatMap((pid) => {
        try {
          const line = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')
          const isOurs =
            line.includes(`${this.path}/borealis-test-`) ||
            readFileSync(`/proc/${pid}/environ`, 'latin1').includes(`TMPDIR=${this.path}\0`)
          return isOurs ? [`${pid} ${line}`] : []
        } catch {
          return []
        }
      })
  }

  async untilClean(): Promise<void> {
    const haveEnded = (): boolean =>
      this.users.every(({ exitCode, signalCode }) => exitCode !== null || signalCode !== null)
    const isClean = (): boolean => this.homes.length === 0 && this.processes.length === 0 && haveEnded()
    await until('nothing is left', isClean, 60_000)
  }

  [Symbol.dispose](): void {
    for (const user of this.users) user.kill('SIGKILL')
    rmSync(this.path, { recursive: true, force: true })
  }
}

class LibraryUser {
  readonly child: ChildProcess
  readonly #lines: AsyncIterator<string>

  private constructor(child: ChildProcess, output: Readable) {
    this.child = child
    this.#lines = createInterface({ input: output })[Symbol.asyncIterator]()
  }

  /** @returns it with the URL of its cluster, and where that has its data */
  static async start(
    folder: Folder,
    through: readonly string[] = [],
  ): Promise<[user: LibraryUser, url: string, storage: string]> {
    const [program = '', ...args] = [...through, process.execPath, USER_PROGRAM]
    const child = endWithUs(
      spawn(program, args, { env: folder.environment, stdio: ['pipe', 'pipe', 'inherit'], cwd: '/' }),
    )
    folder.users.push(child)
    assert(child.stdout !== null)
    const user = new LibraryUser(child, child.stdout)
    const [url = '', storage = ''] = (await user.#nextLine()).split(' ')
    return [user, url, storage]
  }

  async #nextLine(): Promise<string> {
    const { done, value } = await this.#lines.next()
    assert(done !== true, 'it ended')
    return value
  }

  async do(command: 'snapshot' | 'reset' | 'resets'): Promise<void> {
    this.child.stdin?.write(`${command}\n`)
    assert.equal(await this.#nextLine(), command)
  }

  async stop(): Promise<void> {
    const ended = once(this.child, 'exit')
    this.child.stdin?.write('stop\n')
    assert.deepEqual(await ended, [0, null])
  }
}

/** System V shared memory, which the kernel keeps when its processes are killed. */
const sharedMemory = (): { readonly id: number; readonly creator: number }[] =>
  readFileSync('/proc/sysvipc/shm', 'utf8')
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/\s+/).map(Number))
    .map(([, id = 0, , , creator = 0]) => ({ id, creator }))

async function connect(url: string): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url })
  client.on('error', () => {})
  await client.connect()
  return client
}

/** Creates a table. @returns how many there are then */
async function createTable(url: string, name: string): Promise<number> {
  const client = await connect(url)
  try {
    await client.query(`CREATE TABLE ${name} AS SELECT generate_series(1, 10)`)
    const { rows } = await client.query(`SELECT count(*)::int AS tables FROM pg_tables WHERE schemaname = 'public'`)
    return rows[0].tables
  } finally {
    await client.end()
  }
}

async function hasAuroraFunctions(url: string): Promise<boolean> {
  const client = await connect(url)
  try {
    const { rows } = await client.query(`SELECT to_regprocedure('aurora_inject_crash(text)') IS NOT NULL AS has`)
    return rows[0].has
  } finally {
    await client.end()
  }
}

describe('the test library', { timeout: 300_000 }, () => {
  let engine: string
  before(async () => {
    engine = (await installed()).folder
  })

  it('gives each process a cluster of its own, and leaves nothing when one stops or is killed', async () => {
    using folder = new Folder(engine, undefined)
    const [[first, url], [second, other]] = await Promise.all([LibraryUser.start(folder), LibraryUser.start(folder)])
    assert.deepEqual([await createTable(url, 'a'), await createTable(other, 'b')], [1, 1])
    first.child.kill('SIGKILL')
    await until('its region has ended', () => folder.homes.length === 1, 60_000)
    assert.equal(await createTable(other, 'c'), 2)
    await second.stop()
    await folder.untilClean()
  })

  it('returns to a snapshot as often as needed, and closes the connections of before', async () => {
    using folder = new Folder(engine, undefined)
    const [user, url] = await LibraryUser.start(folder)
    await user.do('snapshot')
    assert.equal(await createTable(url, 'kept'), 1)
    await user.do('snapshot')
    for (let round = 1; round <= 2; round++) {
      assert.equal(await createTable(url, 'discarded'), 2)
      const before = await connect(url)
      await user.do('reset')
      await assert.rejects(before.query('SELECT 1'))
    }
    // The one with the snapshot, the present one, and the next: two if a reset had to wait.
    const areDeleted = (): boolean => folder.clusters() <= 4
    await until('other clusters are deleted', areDeleted, 60_000)
    await user.do('resets')
    // The second of them had to wait.
    await until('clusters of simultaneous resets are deleted', () => folder.clusters() === 4, 60_000)
    assert.equal(await createTable(url, 'another'), 2)
    await user.do('snapshot')
    await user.do('reset')
    assert.equal(await createTable(url, 'last'), 3)
    await user.stop()
    await folder.untilClean()
  })

  it('does the same in a folder', async () => {
    const options = { storage: 'folder' } as const
    const db = await startClusterWith(REGION_PROGRAM, options)
    try {
      assert(await hasAuroraFunctions(db.url), 'a new database has them from the beginning')
      assert.equal(await createTable(db.url, 'kept'), 1)
      const session = await connect(db.url)
      await db.snapshot()
      await session.query('SELECT 1')
      for (let round = 1; round <= 2; round++) {
        assert.equal(await createTable(db.url, 'discarded'), 2)
        await Promise.all([db.reset(), db.reset()])
        await assert.rejects(session.query('SELECT 1'))
      }
      // The engine is restarted after a crash, and keeps what was committed.
      assert.equal(await createTable(db.url, 'committed'), 2)
      const client = await connect(db.url)
      await client.query(`SELECT aurora_inject_crash('instance')`).catch(() => {})
      await assert.rejects(client.query('SELECT 1'))
      const tables = (): Promise<number> => createTable(db.url, 'later').catch(() => 0)
      await until('it answers again', async () => (await tables()) === 3, 60_000)
      await assert.rejects(startClusterWith(REGION_PROGRAM, { ...options, readers: 1 }), /readers need a volume/)
    } finally {
      await db.stop()
    }
  })

  it('handles the requests of SQL functions from the first moment of an engine', async () => {
    const db = await startClusterWith(REGION_PROGRAM, { storage: 'folder' })
    try {
      await db.snapshot()
      for (let round = 1; round <= 10; round++) {
        // The second one waits for an engine to start.
        await Promise.all([db.reset(), db.reset()])
        const client = await connect(db.url)
        await assert.rejects(client.query(`SELECT aurora_inject_crash('instance')`), /terminat|ECONNRESET/)
      }
    } finally {
      await db.stop()
    }
  })

  const found = OrdinaryUser.find()
  after(async () => {
    const user = await found
    if (typeof user !== 'string') user[Symbol.dispose]()
  })

  it('runs as an ordinary user', async (t) => {
    const user = await found
    if (typeof user === 'string') return t.skip(user)
    using folder = new Folder(engine, process.getuid?.() === 0 ? user.uid : undefined)
    const [{ child }, url, storage] = await LibraryUser.start(folder, user.through)
    assert.equal(storage, 'volume')
    assert.equal(await createTable(url, 'a'), 1)
    child.stdin?.end()
    await folder.untilClean()
  })

  it('uses a folder where file systems cannot be mounted', async (t) => {
    const user = await found
    if (typeof user === 'string') return t.skip(user)
    using folder = new Folder(engine, process.getuid?.() === 0 ? user.uid : undefined)
    const [{ child }, url, storage] = await LibraryUser.start(folder, user.throughWithoutNamespaces)
    assert.equal(storage, 'folder')
    assert.equal(await createTable(url, 'a'), 1)
    const engines = new Set(folder.processes.map((each) => Number.parseInt(each, 10)))
    const pieces = sharedMemory().filter(({ creator }) => engines.has(creator))
    assert(pieces.length > 0)
    child.kill('SIGKILL')
    await folder.untilClean()
    const left = new Set(sharedMemory().map(({ id }) => id))
    assert.deepEqual(
      pieces.filter(({ id }) => left.has(id)),
      [],
    )
  })
})
