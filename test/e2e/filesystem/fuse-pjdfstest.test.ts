// e2e: release
/**
 * Runs `pjdfstest`, a suite for POSIX file systems, on the mount and on a local disk, and compares the results.
 * BOREALIS_PJDFSTEST must be the folder with the program and its tests (docs/develop/how-it-is-tested.md#external-test-suites).
 */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, statfsSync } from 'node:fs'
import { describe, it } from 'node:test'
import { Place, startServer, whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { PjdfstestSuite } from './pjdfstest-suite.ts'

/** The suite starts thousands of programs. The limit is for a busy machine with 2 cores. */
const timeout = 60 * 60_000

const built = process.env.BOREALIS_PJDFSTEST

function whyNot(): string | undefined {
  if (built === undefined)
    return 'BOREALIS_PJDFSTEST is not set: see docs/develop/how-it-is-tested.md#external-test-suites'
  return process.getuid?.() === 0 ? whyNoMount() : 'the suite needs root'
}

describe('pjdfstest', { skip: whyNot() ?? false }, () => {
  it('has the same results on the mount as on a local disk', { timeout }, async (t) => {
    using suite = new PjdfstestSuite(built!)
    using place = new Place()
    const disk = place.beside('disk')
    mkdirSync(disk)
    t.diagnostic(`file system type 0x${statfsSync(disk).type.toString(16)} (ext4 is 0xef53)`)
    const onDisk = await suite.run(disk)
    t.diagnostic(`${suite.scripts.length} scripts; on the disk ${onDisk.passed} passed, ${onDisk.failed.length} failed`)
    await using server = await startServer(place.path)
    const onMount = await suite.run(place.path)
    t.diagnostic(`on the mount ${onMount.passed} passed, ${onMount.failed.length} failed`)
    assert.deepEqual(onMount, onDisk)
    assert.deepEqual(readdirSync(place.path), [])
    assert.equal((await server.end()).status, 0)
  })
})
