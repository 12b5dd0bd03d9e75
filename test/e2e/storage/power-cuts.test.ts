// e2e: if-time
/** `node test/e2e/storage/power-cuts/run-cuts.ts --cuts N` tests more power cuts. */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import type { DiskRecording } from '../../support/faults/disk-recording.ts'
import { ServedDisk, whyNoLoopDevice } from '../../support/faults/served-disk.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { printedSeed } from '../../support/harness/waiting.ts'
import { type RecordedRegion, recordRegion } from './power-cuts/recorded-region.ts'
import { checkCuts, pickCut } from './power-cuts/run-cuts.ts'

const CUTS = 3
const skip = whyNoMount() ?? whyNoLoopDevice() ?? false

describe('a region after a power cut', { skip }, () => {
  const random = new Random(printedSeed('power cuts'))
  let folder: string

  before(async () => {
    folder = await recordRegion({ fileSystem: 'ext4', loadMs: 2000, seed: random.u32(), crashes: false })
  })
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('has everything that it acknowledged, whichever writes since the last flush remain', async () => {
    const pick = (recording: DiskRecording, region: RecordedRegion) =>
      Array.from({ length: CUTS }, () => ({ ...pickCut(recording, region, random), isWhole: false }))
    for await (const { tookMs, problems, ...cut } of checkCuts(folder, pick)) {
      console.log(`cut ${JSON.stringify(cut)}: ${tookMs} ms`)
      assert.deepEqual(problems, [], JSON.stringify(cut))
    }
  })
})

it('a detached disk is not in use in another mount namespace', { skip }, async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-cuts-'))
  await using disk = await ServedDisk.start(folder.path, 64 * 2 ** 20, 'record')
  disk.format('ext4')
  disk.mount('ext4')
  using other = spawn('unshare', ['--mount', 'sh', '-c', 'echo started; exec cat'])
  await once(other.stdout, 'data')
  await disk.detach()
  assert(!execFileSync('losetup', ['--list'], { encoding: 'utf8' }).includes(folder.path))
})
