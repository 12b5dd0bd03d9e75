// e2e: always
/**
 * The kernel may split a write when its source must be loaded into memory first. Database pages must never be split.
 * Observed with Linux 6.18: through the page cache, pages are split. With direct I/O, a write from at most 256 pages of memory
 * is one request, while a longer write from an unaligned source is split inside a page.
 */
import assert from 'node:assert/strict'
import { release } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type Finished, Place, runProgram, startServer, whyNoMount } from '../../support/filesystem/fuse-mounts.ts'

const skip = whyNoMount() ?? false
const SPLITTER = join(import.meta.dirname, 'split-page-writer.ts')
const ROUNDS = 300

type Taken = Record<string, [least: number, most: number, of: number]>

interface Counts {
  readonly fragments: number
  readonly shortened: number
  readonly refused: number
  readonly byAlignment: readonly number[]
}

async function split(args: readonly string[] = []): Promise<{ taken: Taken; counts: Counts; output: string }> {
  using place = new Place()
  await using server = await startServer(place.path, '--memory', ...args)
  const finished: Finished = await runProgram(process.execPath, [SPLITTER, join(place.path, 'file'), `${ROUNDS}`])
  assert.equal(finished.status, 0, finished.output)
  const { counts } = await server.end()
  return {
    taken: JSON.parse(finished.output) as Taken,
    counts: counts as unknown as Counts,
    output: finished.output,
  }
}

const isPage = ([kind]: readonly [string, unknown]): boolean => kind.includes('in memory')

describe('a page whose source is not in memory', { skip }, () => {
  it('is one request with direct I/O for any alignment; only long writes are split inside a page', async (t) => {
    const { taken, counts } = await split()
    for (const [kind, [least, most, of]] of Object.entries(taken)) {
      assert.deepEqual([least, most], [of, of], kind)
    }
    const [unaligned = 0, to512 = 0, to4096 = 0] = counts.byAlignment
    t.diagnostic(
      `${unaligned + to512 + to4096} requests were not whole pages, all of them parts of the two long writes`,
    )
    assert.equal(unaligned + to512 + to4096 < 20, true)
  })

  it('is split by the page cache', async (t) => {
    const { counts } = await split(['--cached'])
    const [unaligned = 0, to512 = 0, to4096 = 0] = counts.byAlignment
    t.diagnostic(`${unaligned + to512 + to4096} requests were not whole pages`)
    // Linux 5.10 does not split them.
    if (Number.parseInt(release(), 10) >= 6) assert.ok(unaligned + to512 + to4096 > ROUNDS)
  })

  it('is never written in part to files with pages: a split request is shortened to whole pages', async () => {
    const { taken, counts } = await split(['--paged', '--cached'])
    for (const [kind, [least, most, of]] of Object.entries(taken).filter(isPage)) {
      assert.deepEqual([least, most], [of, of], kind)
    }
    assert.deepEqual(taken['long, aligned'], [3 << 20, 3 << 20, 3 << 20])
    for (const kind of ['long, not aligned', 'vectors, not aligned']) {
      const [least, most, of] = taken[kind] ?? [0, 0, 0]
      assert.equal(least, most)
      assert.equal(least % 8192, 0, kind)
      assert.equal(least > 0 && least < of, true, kind)
    }
    const { fragments, shortened, refused, byAlignment } = counts
    assert.deepEqual([fragments, shortened, refused], [2, 2, 0])
    // Only these two kinds are shortened.
    assert.deepEqual(
      byAlignment.slice(0, 3).reduce((sum, count) => sum + count),
      2,
    )
  })

  it('is joined again if it goes through the page cache', async () => {
    const { taken, counts } = await split(['--paged', '--cached-pages'])
    for (const [kind, [least, most, of]] of Object.entries(taken)) assert.deepEqual([least, most], [of, of], kind)
    assert.deepEqual([counts.shortened, counts.refused], [0, 0])
    if (Number.parseInt(release(), 10) >= 6) assert.ok(counts.fragments > ROUNDS, `${counts.fragments} pieces`)
  })

  it('is gone from the page cache at the next open if its writer has ended after a part', async () => {
    using place = new Place()
    await using _server = await startServer(place.path, '--memory', '--paged', '--cached-pages')
    const write = (byte: string, bytes: number) =>
      `tr '\\0' ${byte} < /dev/zero | dd of=file bs=${bytes} count=1 iflag=fullblock conv=notrunc status=none`
    const script = `${write('a', 8192)}; exec 3< file; ${write('b', 4096)}; head -c 1 <&3; tr -s ab < file`
    const { output } = await runProgram('sh', ['-c', script], { cwd: place.path })
    assert.equal(output, 'ba', 'the earlier descriptor sees the part')
  })

  it('must be written as a whole: a partial write is refused and changes nothing', async () => {
    using place = new Place()
    await using server = await startServer(place.path, '--memory', '--paged')
    const { output } = await runProgram('sh', [
      '-c',
      `exec 2>&1; printf x > "${place.path}/file"; stat -c %s "${place.path}/file"`,
    ])
    assert.match(output, /[Ii]nput\/output error|I\/O error/)
    assert.match(output, /\n0\n$/)
    assert.equal((await server.end()).counts?.refused, 1)
  })
})
