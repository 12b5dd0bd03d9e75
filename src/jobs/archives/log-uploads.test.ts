import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { volumeId, volumeName } from '../../protocol/lsn.ts'
import { LogUploads, UPLOAD_LIMITS } from './log-uploads.ts'
import { type UnsentObject, UnsentObjects } from './unsent-objects.ts'

const MIB = 2 ** 20
const piece = (volume: number, lsn: number, bytes = 1) => ({
  key: `archives/one/${volumeName(volumeId(volume))}/log-a-b-${lsn}-0`,
  bytes: { length: bytes } as Uint8Array,
})
const nameOf = ({ volume, object }: UnsentObject): string => `${volume}.${object?.point.lsn}`
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1)

/** Keeps no content, so that large objects cost nothing. */
const newUnsent = (bytesMax?: number): UnsentObjects =>
  new UnsentObjects(Object.assign(new MemoryStore(), { create: async () => 'created' as const }), bytesMax)

/** Uploads that end when the test says so. They are named `volume.lsn`. */
async function uploading(pieces: readonly ReturnType<typeof piece>[]) {
  const unsent = newUnsent()
  const running = new Map<string, PromiseWithResolvers<void>>()
  const problems: unknown[] = []
  const uploads = new LogUploads({
    unsent,
    upload: (object) => running.getOrInsert(nameOf(object), Promise.withResolvers()).promise,
    onProblem: (error) => problems.push(error),
  })
  for (const each of pieces) await unsent.add(each)
  uploads.wake()
  const end = async (name: string, error?: Error): Promise<void> => {
    const { resolve, reject } = running.get(name) ?? assert.fail(`${name} is not running`)
    running.delete(name)
    if (error === undefined) resolve()
    else reject(error)
    await turn()
  }
  return { unsent, uploads, problems, end, running: () => [...running.keys()] }
}

describe('uploads of log', () => {
  it('keep the order of each volume, while a slow volume delays no other', async () => {
    const { end, running } = await uploading([1, 2].flatMap((volume) => range(3).map((lsn) => piece(volume, lsn))))
    for (const lsn of range(3)) {
      assert.deepEqual(running(), ['1.1', `2.${lsn}`])
      await end(`2.${lsn}`)
    }
    await end('1.1')
    assert.deepEqual(running(), ['1.2'])
  })

  it('give each volume a turn before any has its second', async () => {
    const volumes = range(100)
    const { end, running } = await uploading(volumes.flatMap((volume) => [piece(volume, 1), piece(volume, 2)]))
    assert.equal(running().length, UPLOAD_LIMITS.uploads)
    for (const lsn of [1, 2]) for (const volume of volumes) await end(`${volume}.${lsn}`)
    assert.deepEqual(running(), [])
  })

  it('limit the memory of large objects, which keep their turn and let small ones pass', async () => {
    const sizes = [40 * MIB, 40 * MIB, 40 * MIB, MIB, 1000]
    const { end, running } = await uploading(sizes.map((bytes, index) => piece(index + 1, 1, bytes)))
    assert.deepEqual(running(), ['1.1', '2.1', '5.1'])
    await end('1.1')
    assert.deepEqual(running(), ['2.1', '5.1', '3.1', '4.1'])
  })

  it('are repeated after a pause with some of the slots, and an outage is one problem', async (context) => {
    context.mock.timers.enable({ apis: ['setTimeout'] })
    const { unsent, uploads, problems, end, running } = await uploading(range(100).map((volume) => piece(volume, 1)))
    for (const volume of range(100)) await end(`${volume}.1`, new Error(`no answer for ${volume}`))
    assert.deepEqual([running(), problems.length, uploads.problem], [[], 1, 'no answer for 1'])
    context.mock.timers.tick(1000)
    assert.equal(running().length, UPLOAD_LIMITS.retries)
    await unsent.add(piece(101, 1))
    uploads.wake()
    await end('101.1')
    for (const volume of range(100)) await end(`${volume}.1`)
    assert.deepEqual([uploads.problem, [...unsent.oldest()]], [undefined, []])
  })
})

describe('unsent objects', () => {
  it('have space for other volumes when one has used up the limit', async () => {
    const unsent = newUnsent(6400)
    await unsent.add(piece(1, 1, 6400))
    await assert.rejects(unsent.add(piece(1, 2)), { code: 'Full' })
    for (const volume of range(16)) await unsent.add(piece(1 + volume, 1, 100))
    await assert.rejects(unsent.add(piece(99, 1)), { code: 'Full' })
  })

  it('of one volume do not keep another from beginning again', async () => {
    const unsent = newUnsent()
    await unsent.add(piece(1, 1))
    assert.deepEqual([unsent.isBehind(volumeId(1)), unsent.isBehind(volumeId(2))], [true, false])
  })

  it('keep their order after a restart, whatever the times of their files', async (context) => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-unsent-'))
    context.after(() => rmSync(folder, { recursive: true }))
    const before = await UnsentObjects.open(folder, 0)
    for (const lsn of [9, 10]) await before.add({ ...piece(1, lsn), bytes: new Uint8Array(1) })
    utimesSync(join(folder, piece(1, 10).key), 1, 1)
    assert.deepEqual([...(await UnsentObjects.open(folder, 0)).oldest()].map(nameOf), ['1.9'])
  })
})
