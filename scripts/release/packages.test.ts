import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { temporaryCheckout } from '../../test/support/harness/temporary-checkout.ts'
import { buildPackages, DEBIAN_BUILDER } from './packages.ts'

/** A project with the leftovers of earlier attempts. The real Debian builder takes minutes, and has an end-to-end test. */
const checkout = (files: Record<string, string> = {}) =>
  temporaryCheckout({
    'package.json': '{"name":"borealis","version":"1.0.0"}',
    [DEBIAN_BUILDER]: `const fs = require('node:fs'), [directory, tarball] = process.argv.slice(2)
      fs.writeFileSync(directory + '/borealis_1.0.0_all.deb', fs.readFileSync(tarball).reverse())`,
    'release/1.0.0/outdated.deb': '',
    'release/1.0.0.tmp/interrupted.deb': '',
    ...files,
  })

describe('building the packages of a release', () => {
  it('leaves only both packages, with checksums that sha256sum accepts', async () => {
    using project = checkout()
    await buildPackages(project.path, '1.0.0')
    const cwd = join(project.path, 'release/1.0.0')
    assert.deepEqual(readdirSync(cwd).sort(), ['SHA256SUMS', 'borealis-1.0.0.tgz', 'borealis_1.0.0_all.deb'])
    const env = { ...process.env, LC_ALL: 'C' }
    assert.equal(
      execFileSync('sha256sum', ['--check', '--strict', 'SHA256SUMS'], { cwd, env, encoding: 'utf8' }),
      'borealis-1.0.0.tgz: OK\nborealis_1.0.0_all.deb: OK\n',
    )
  })

  it('names a package that fails, and leaves nothing to publish', async () => {
    using project = checkout({ [DEBIAN_BUILDER]: 'process.exit(1)' })
    await assert.rejects(buildPackages(project.path, '1.0.0'), /the Debian package could not be built/)
    assert.deepEqual(readdirSync(join(project.path, 'release')), [])
  })
})
