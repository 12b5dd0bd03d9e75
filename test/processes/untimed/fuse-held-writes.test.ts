/** While writes cannot complete, as without a quorum, the server holds a limited number of bytes. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Eventual } from '../../../src/filesystem/interface/eventual.ts'
import type { Ino } from '../../../src/filesystem/interface/file-operations.ts'
import { mountFiles } from '../../../src/fuse/fuse-mount.ts'
import { Place, runProgram, whyNoMount } from '../../fuse-mounts.ts'
import { MemoryFiles } from '../../memory-files.ts'
import { pause, until } from '../../waiting.ts'

const WRITERS = 100
const MIB = 1 << 20
/** The writes in `HELD_BYTES_MAX`, and the one that exceeds it. */
const HELD_MAX = 65

/** Files whose writes wait for `releaseWrites`. */
class StuckFiles extends MemoryFiles {
  held = 0
  heldMost = 0
  readonly #gate = Promise.withResolvers<void>()

  override write(file: Ino, offset: number, bytes: Uint8Array): Eventual<number> {
    this.held++
    this.heldMost = Math.max(this.heldMost, this.held)
    return this.#gate.promise.then(() => {
      this.held--
      return super.write(file, offset, bytes)
    })
  }

  releaseWrites(): void {
    this.#gate.resolve()
  }
}

describe('waiting writes', { skip: whyNoMount() ?? false }, () => {
  it('use a limited amount of memory, and are all completed later', async () => {
    using place = new Place()
    const files = new StuckFiles()
    const mount = await mountFiles(place.path, files)
    try {
      const each = `dd if=/dev/zero of=${place.path}/f$i bs=${MIB} count=1 2>/dev/null &`
      const writers = runProgram('sh', ['-c', `for i in $(seq ${WRITERS}); do ${each} done; wait`])
      await until('the server accepts no more writes', () => files.held >= HELD_MAX - 1)
      await pause(200)
      assert(files.heldMost <= HELD_MAX, `${files.heldMost} writes of a mebibyte were held`)
      files.releaseWrites()
      assert.equal((await writers).status, 0)
      const { output } = await runProgram('sh', ['-c', `cat ${place.path}/f* | wc -c`])
      assert.equal(Number(output), WRITERS * MIB)
    } finally {
      await mount.unmount()
    }
  })
})
