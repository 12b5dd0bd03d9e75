import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { temporaryCheckout } from '../../test/support/harness/temporary-checkout.ts'
import { PACKER, provideHomes } from './packed-homes.ts'

const ARCHIVE = 'test/fixtures/dsql-1.0.0.tar.zst'

it('a later attempt packs the homes only after a failure, or a change of the product or the packer', async () => {
  using checkout = temporaryCheckout({ [PACKER]: "open('../../fixtures')", 'src/a.ts': '', 'test/e2e/a.test.ts': '' })
  let count = 0
  /** @returns the content of the archive, which a failed release then deletes */
  async function attempt(then = (): void => {}): Promise<string> {
    const archive = join(checkout.path, ARCHIVE)
    try {
      await provideHomes(checkout.path, '1.0.0', async () => {
        checkout.write(ARCHIVE, `${++count}`)
        then()
      })
      return readFileSync(archive, 'utf8')
    } finally {
      rmSync(archive)
    }
  }
  await assert.rejects(
    attempt(() => assert.fail('the second kind')),
    /the second kind/,
  )
  assert.equal(await attempt(), '2')
  checkout.write('test/e2e/a.test.ts', 'repaired')
  assert.equal(await attempt(), '2')
  checkout.write('src/a.ts', 'changed')
  assert.equal(await attempt(), '3')
  checkout.write(PACKER, 'changed')
  assert.equal(await attempt(), '4')
})
