import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { RELEASE_PROGRESS } from '../checks/inputs.ts'
import { NOTHING, ONE_FAILED, ONE_PASSED } from '../checks/tally.ts'
import { prepareRelease, type ReleaseSteps, refuseTestSettings } from './release.ts'

const CHANGES = '# Changes\n\n## Unreleased\n\n- New.\n\n## 0.9.0\n\n- Old.\n'

function checkout(changes = CHANGES) {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-release-'))
  const git = (...args: string[]) => execFileSync('git', args, { cwd: folder.path, encoding: 'utf8' })
  const write = (name: string, text: string) => writeFileSync(join(folder.path, name), text)
  for (const name of ['test/fixtures', 'deploy/helm/borealis', dirname(RELEASE_PROGRESS)])
    mkdirSync(join(folder.path, name), { recursive: true })
  write('CHANGELOG.md', changes)
  write('deploy/helm/borealis/Chart.yaml', 'apiVersion: v2\nversion: 0.9.0\nappVersion: 0.9.0\n')
  write('package.json', '{"version":"0.9.0"}')
  write('package-lock.json', '{"version":"0.9.0","packages":{"":{"version":"0.9.0"},"pg":{"version":"0.9.0"}}}')
  git('init', '--quiet')
  git('add', '--all')
  git('-c', 'user.name=a', '-c', 'user.email=a@example.com', '-c', 'commit.gpgsign=false', 'commit', '-qm', 'first')
  return {
    ...folder,
    write,
    read: (name: string) => readFileSync(join(folder.path, name), 'utf8'),
    changed: () => git('status', '--porcelain', '--untracked-files'),
    release: (version: string, steps: Partial<ReleaseSteps> = {}) =>
      prepareRelease(folder.path, version, '2027-01-02', {
        testUpgrades: async () => ONE_PASSED,
        packHomes: async (packed) => {
          for (const kind of ['home-and-store', 'dsql']) write(`test/fixtures/${kind}-${packed}.tar.zst`, 'home')
        },
        testEverything: async () => ({ passed: 1, failed: 0, skipped: 1 }),
        buildPackages: async () => {},
        ...steps,
      }),
  }
}

describe('preparing a release', () => {
  it('sets the version, begins its section of the change log, and packs its homes', async () => {
    using project = checkout()
    await project.release('0.10.0')
    assert.equal(project.read('CHANGELOG.md'), CHANGES.replace('- New', '## 0.10.0 (2027-01-02)\n\n- New'))
    assert.equal(JSON.parse(project.read('package.json')).version, '0.10.0')
    assert.equal(
      project.read('deploy/helm/borealis/Chart.yaml'),
      'apiVersion: v2\nversion: 0.10.0\nappVersion: 0.10.0\n',
    )
    assert.deepEqual(project.read('package-lock.json').match(/0\.\d+\.0/g), ['0.10.0', '0.10.0', '0.9.0'])
    assert.equal(project.read('test/fixtures/home-and-store-0.10.0.tar.zst'), 'home')
  })

  it('builds packages with the new version, and only after all tests have passed', async () => {
    using project = checkout()
    const built: string[] = []
    const buildPackages = async () => void built.push(JSON.parse(project.read('package.json')).version)
    await assert.rejects(project.release('0.10.0', { buildPackages, testEverything: async () => ONE_FAILED }))
    await project.release('0.11.0', { buildPackages })
    assert.deepEqual(built, ['0.11.0'])
  })

  it('keeps the passes of earlier attempts until it succeeds', async () => {
    using project = checkout()
    project.write(RELEASE_PROGRESS, 'passes')
    await assert.rejects(project.release('1.0.0', { testEverything: async () => ONE_FAILED }), /all tests must pass/)
    assert.equal(project.read(RELEASE_PROGRESS), 'passes')
    await project.release('1.0.0')
    assert.throws(() => project.read(RELEASE_PROGRESS), { code: 'ENOENT' })
  })

  const refusals: [string, string, Partial<ReleaseSteps>, RegExp][] = [
    ['a text that is no version', '1.0', {}, /not a version/],
    ['the present version', '0.9.0', {}, /later than 0\.9\.0/],
    ['a failed upgrade', '1.0.0', { testUpgrades: async () => ({ passed: 9, failed: 1, skipped: 0 }) }, /upgrades/],
    ['a skipped upgrade', '1.0.0', { testUpgrades: async () => ({ passed: 9, failed: 0, skipped: 1 }) }, /upgrades/],
    ['no upgrade at all', '1.0.0', { testUpgrades: async () => NOTHING }, /upgrades/],
    ['a home that cannot be packed', '1.0.0', { packHomes: () => Promise.reject(new Error('no engine')) }, /no engine/],
    ['a failed test', '1.0.0', { testEverything: async () => ONE_FAILED }, /all tests must pass: 0 passed, 1 failed/],
    ['a failed build', '1.0.0', { buildPackages: () => Promise.reject(new Error('no dpkg')) }, /no dpkg/],
  ]
  for (const [what, version, steps, message] of refusals)
    it(`refuses ${what}, and changes nothing`, async () => {
      using project = checkout()
      await assert.rejects(project.release(version, steps), message)
      assert.equal(project.changed(), '')
    })

  it('refuses to build files that were edited during the tests', async () => {
    using project = checkout()
    const testEverything = async () => {
      // File times advance in ticks of up to 10 ms.
      await sleep(20)
      project.write('package.json', '{}')
      return ONE_PASSED
    }
    await assert.rejects(project.release('1.0.0', { testEverything }), /package\.json was edited/)
  })

  it('refuses variables that can shorten tests', () => {
    const environment = { BOREALIS_SUITES: '/srv', BOREALIS_CHAOS_MS: '1', NODE_OPTIONS: '--test-only', PATH: '/bin' }
    assert.throws(() => refuseTestSettings(environment), /unset BOREALIS_CHAOS_MS, NODE_OPTIONS$/)
  })

  it('refuses uncommitted changes, and keeps them', async () => {
    using project = checkout()
    project.write('CHANGELOG.md', `${CHANGES}mine`)
    await assert.rejects(project.release('1.0.0'), /uncommitted/)
    assert.match(project.read('CHANGELOG.md'), /mine$/)
  })

  it('refuses a release without changes', async () => {
    using project = checkout(CHANGES.replace('- New.\n\n', ''))
    await assert.rejects(project.release('1.0.0'), /no changes under "Unreleased"/)
  })
})
