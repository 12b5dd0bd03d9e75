// e2e: if-time
/** A region whose number of copies changes, and whose storage nodes are replaced, while a client writes. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { RegionHome } from '../../support/region/region-home.ts'

/** A zone that restarts delays commits by much less; a change that waits for something is much longer. */
const COMMIT_MS_MAX = 5000

describe('the number of copies of a region', () => {
  let home: RegionHome
  before(async () => {
    home = await RegionHome.make(['--copies', '1', '--memory-mib', '128'])
    await home.up()
  })
  after(() => home[Symbol.asyncDispose]())

  const nodes = async (): Promise<string[]> => (await home.status()).storageNodes.map(({ id }) => id)

  /** Commits transactions one after the other while something is done. */
  async function whileWriting(work: () => Promise<unknown>): Promise<void> {
    const client = await home.connect()
    try {
      await client.query('CREATE TABLE IF NOT EXISTS entry (id serial PRIMARY KEY, text text)')
      let state: 'writing' | 'done' = 'writing'
      let longestMs = 0
      const writing = (async () => {
        while (state === 'writing') {
          const startMs = performance.now()
          await client.query(`INSERT INTO entry (text) VALUES (repeat('x', 1000))`)
          longestMs = Math.max(longestMs, performance.now() - startMs)
          await pause(5)
        }
      })()
      await work().finally(() => {
        state = 'done'
      })
      await writing
      assert(longestMs < COMMIT_MS_MAX, `a commit took ${Math.round(longestMs)} ms`)
      console.log(`the longest commit took ${Math.round(longestMs)} ms`)
    } finally {
      await client.end()
    }
  }

  async function hasCopies(expected: RegExp): Promise<void> {
    const output = await home.succeeds('volume', 'check', 'demo')
    assert.match(output, expected)
  }

  it('is what `up` was told, with only the processes that it needs', async () => {
    assert.deepEqual(await nodes(), ['a1'])
    assert.match((await home.borealis('status')).output, /storage keeps one copy of all data: .* a lost disk loses/)
    await hasCopies(/blocks in one copy at LSN \d+: 0 differences/)
  })

  it('can grow and shrink while clients write', async () => {
    for (const [copies, expected] of [
      ['6', ['a1', 'a2', 'b1', 'b2', 'c1', 'c2']],
      ['3', ['a1', 'b1', 'c1']],
    ] as const) {
      await whileWriting(async () => {
        await home.succeeds('up', '--detach', '--copies', copies)
      })
      assert.deepEqual(await nodes(), expected)
      await hasCopies(/in 3 copies/)
    }
  })

  it('stays the same when a storage node is replaced', async () => {
    await whileWriting(async () => {
      await home.succeeds('volume', 'replace-node', 'b1')
    })
    assert.deepEqual(await nodes(), ['a1', 'b2', 'c1'])
    await whileWriting(async () => {
      await home.succeeds('volume', 'replace-node', 'a1', '--lost')
    })
    assert.deepEqual(await nodes(), ['a2', 'b2', 'c1'])
    await hasCopies(/in 3 copies/)
  })

  if (TESTS_ALL)
    it('never uses the folder of a node that was replaced', async () => {
      for (const copies of ['1', '3']) {
        await home.succeeds('up', '--detach', '--copies', copies)
      }
      assert.deepEqual(await nodes(), ['a2', 'b2', 'c1'])
      await hasCopies(/in 3 copies/)
    })

  it('is kept by the home', async () => {
    await home.down()
    await home.succeeds('up', '--detach')
    assert.deepEqual(await nodes(), ['a2', 'b2', 'c1'])
    await hasCopies(/in 3 copies/)
  })
})
