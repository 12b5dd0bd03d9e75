/**
 * Tests a writer whose pages the kernel writes back. These programs test many LSNs and crashes:
 *
 *   node test/lsn-recovery.ts --lsns 1000 --engine-version 17.12
 *   node test/crash-loops.ts --rounds 50
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { closeSync, constants, openSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { PAGE_BYTES } from '../../../src/engine/postgres/files/file-rules.ts'
import { cacheKeepsPagesWhole } from '../../../src/fuse/page-cache.ts'
import { homeAt, instanceFolder } from '../../../src/host/home/home.ts'
import { ask } from '../../../src/region/control-socket.ts'
import { signal } from '../../../src/system/processes.ts'
import { crashOnce } from '../../crash-loops.ts'
import { whyNoMount } from '../../fuse-mounts.ts'
import { type History, makeHistory, pickPoint, provePoint } from '../../lsn-recovery.ts'
import { crash } from '../../region-crashes.ts'
import { printedSeed, until } from '../../waiting.ts'

const skip = whyNoMount() ?? (process.getuid?.() !== 0 ? 'needs root' : !cacheKeepsPagesWhole() && 'no page cache')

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
    history = await makeHistory(seed, 4, 8000, '17.12')
  })
  after(() => history?.cluster[Symbol.asyncDispose]())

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
