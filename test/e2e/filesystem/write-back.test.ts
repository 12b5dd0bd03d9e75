// e2e: if-time
/**
 * Tests a writer whose pages the kernel writes back, with page workers on any host. These programs test many LSNs and crashes:
 *
 *   node test/support/faults/lsn-recovery.ts --lsns 1000 --engine-version 17.12
 *   node test/support/faults/crash-loops.ts --rounds 50
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { PAGE_BYTES } from '../../../src/engine/postgres/files/file-rules.ts'
import { suitsWriteBack } from '../../../src/fuse/page-cache.ts'
import { homeAt, instanceFolder } from '../../../src/host/home/home.ts'
import { ask } from '../../../src/region/commands/control-socket.ts'
import { signal } from '../../../src/system/process/processes.ts'
import { crashOnce } from '../../support/faults/crash-loops.ts'
import { type History, makeHistory, pickPoint, provePoint } from '../../support/faults/lsn-recovery.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { crash } from '../../support/region/region-crashes.ts'

const skip = whyNoMount() ?? (process.getuid?.() !== 0 ? 'needs root' : !suitsWriteBack() && 'no write-back')

describe('a writer whose pages the kernel writes back', { skip }, () => {
  const seed = printedSeed('write-back')
  const random = new Random(seed)
  let history: History

  async function query(text: string) {
    const client = await history.cluster.home.superuser()
    try {
      return (await client.query(text)).rows
    } finally {
      await client.end()
    }
  }
  const patch = () =>
    until('a replacement', () =>
      ask(homeAt(history.cluster.home.root), 'patch', { name: 'demo' }).catch(() => undefined),
    )

  before(async () => {
    process.env.BOREALIS_PAGE_WORKERS = '2'
    history = await makeHistory(seed, 4, 8000, '17.12')
  })
  after(() => history?.cluster[Symbol.asyncDispose]())

  it('has page workers', async () => {
    const tasks = `/proc/${(await history.cluster.home.writer()).serverPid}/task`
    const names = readdirSync(tasks).map((task) => readFileSync(join(tasks, task, 'comm'), 'utf8'))
    assert.equal(names.filter((name) => name === 'pages\n').length, 2)
  })

  it('recovers at LSNs of its history', async () => {
    for (const kind of ['view', 'branch', 'view'] as const)
      assert.deepEqual((await provePoint(history, pickPoint(history, random), kind)).problems, [])
  })

  it('keeps all acknowledged transfers when its file server is replaced, and when its engine is killed', async () => {
    const { cluster } = history
    cluster.start()
    for (let i = 0; i < 3; i++) {
      await cluster.progress(30)
      await patch()
    }
    assert.deepEqual((await crashOnce(cluster, 'engine', random)).problems, [])
  })

  it('restarts an engine in place whose pages are whole', async () => {
    const { home } = history.cluster
    const { pid } = await home.writer()
    await query('UPDATE branches SET balance = balance')
    await crash(home, 'engine')
    assert.equal((await home.writer()).pid, pid)
  })

  it('serves uncached reads while the write quorum is lost under a bulk load', async () => {
    const { home } = history.cluster
    await query(`CREATE TABLE cold AS SELECT g, md5(g::text) FROM generate_series(1, 100000) g`)
    await query('VACUUM FREEZE cold')
    // The new engine does not have the table in its buffers.
    await query('CHECKPOINT')
    await crash(home, 'engine')
    const [loader, reader] = [await home.superuser(), await home.superuser()]
    const [{ path }] = (await reader.query(`SELECT pg_relation_filepath('cold') AS path FROM cold LIMIT 1`)).rows
    const [{ pid }] = (await loader.query('SELECT pg_backend_pid() AS pid')).rows
    const file = join(instanceFolder(homeAt(home.root), (await home.writer()).name), 'mount', 'data', path)
    execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
    const zones = [await home.zonePid('a'), await home.zonePid('b')]
    // Without WAL, nothing but the file server holds the load back. Its rows do not compress.
    const noise = `(SELECT string_agg(uuid_send(gen_random_uuid()), '') FROM generate_series(g, g + 99))`
    const loading = loader.query(
      `CREATE UNLOGGED TABLE bulk AS SELECT g, ${noise} AS x FROM generate_series(1, 80000) g`,
    )
    const writtenBytes = () => Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
    await until('the load has begun', () => writtenBytes() > 1 << 20)
    for (const zone of zones) signal(zone, 'SIGSTOP')
    try {
      let before = 0
      await until(
        'the load waits',
        async () => {
          await pause(1000)
          const [last, now] = [before, writtenBytes()]
          before = now
          return now === last && now > 32 << 20
        },
        30_000,
      )
      const sum = reader.query('SELECT sum(g)::text FROM cold').then(({ rows }) => rows[0].sum)
      assert.equal(await Promise.race([sum, once(AbortSignal.timeout(20_000), 'abort')]), '5000050000')
    } finally {
      for (const zone of zones) signal(zone, 'SIGCONT')
      await loading
      await Promise.all([loader.end(), reader.end()])
    }
    await query('CHECKPOINT')
    assert.deepEqual(await query('SELECT count(*)::int, sum(length(x))::int FROM bulk'), [
      { count: 80_000, sum: 128_000_000 },
    ])
    await query('DROP TABLE bulk, cold')
  })

  it('never stores the half of a page that a killed process has left in the cache', async () => {
    const { cluster } = history
    const [{ path }] = await query(`SELECT pg_relation_filepath('branches') AS path`)
    await query('VACUUM FREEZE branches')
    await query('CHECKPOINT')
    const { name, enginePid } = await cluster.home.writer()
    const file = join(instanceFolder(homeAt(cluster.home.root), name), 'mount', 'data', path)
    const half = Buffer.alloc(PAGE_BYTES / 2, 'torn')
    const descriptor = openSync(file, constants.O_WRONLY)
    writeSync(descriptor, half, 0, half.length, half.length)
    closeSync(descriptor)
    await patch()
    // Drops the cached pages, so that the new file server is asked for the held half.
    execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
    assert(readFileSync(file).includes(half))
    signal(enginePid ?? 0, 'SIGKILL')
    await until(
      'the next engine runs',
      async () => {
        const writer = await cluster.home.writer().catch(() => undefined)
        return writer?.state === 'available' && writer.enginePid !== enginePid
      },
      120_000,
    )
    assert(!readFileSync(file).includes(half))
    assert.deepEqual(await cluster.check(), [])
  })
})
