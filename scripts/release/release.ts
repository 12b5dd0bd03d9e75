/** Prepares a release in a checkout: its version, its section of the change log, the homes that later versions must open, and its packages. */

import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UserError } from '../../src/system/user-error.ts'
import { Inputs, RECORDS, RELEASE_PROGRESS } from '../checks/inputs.ts'
import { type Tally, tallyLine } from '../checks/tally.ts'

export interface ReleaseSteps {
  /** Writes `KIND-VERSION.tar.zst` into `test/fixtures` for each kind of home. */
  packHomes(version: string): Promise<void>
  /** Opens the homes and backup stores of all releases. */
  testUpgrades(): Promise<Tally>
  testEverything(): Promise<Tally>
  /** Writes the files to publish into a directory that git ignores. */
  buildPackages(version: string): Promise<void>
}

const VERSION = /^(?:0|[1-9]\d{0,5})(?:\.(?:0|[1-9]\d{0,5})){2}$/
const UNRELEASED = /^## Unreleased\n(.*?)(?=^## |$(?!\n))/ms
const CHANGED_FILES = ['package.json', 'package-lock.json', 'CHANGELOG.md', 'deploy/helm/borealis/Chart.yaml']

/** These only say where files are. Other variables can shorten tests, or change what they test. */
const PLACES = /^BOREALIS_(HOME|CACHE|SUITES|PG_REGRESS|PJDFSTEST)$/

export function refuseTestSettings(environment: NodeJS.ProcessEnv): void {
  const names = Object.keys(environment).filter((name) => /^BOREALIS_|^NODE_OPTIONS$/.test(name) && !PLACES.test(name))
  if (names.length > 0) throw new UserError(`a release tests the default settings: unset ${names.join(', ')}`)
}

/** @returns the new content of `CHANGED_FILES` */
function releasedTexts(root: string, version: string, date: string): string[] {
  const [manifestText = '', lockText = '', changes = '', chart = ''] = CHANGED_FILES.map((name) =>
    readFileSync(join(root, name), 'utf8'),
  )
  const [manifest, lock] = [JSON.parse(manifestText), JSON.parse(lockText)]
  if (!VERSION.test(version)) throw new UserError(`${JSON.stringify(version)} is not a version such as 1.2.3`)
  if (version.localeCompare(manifest.version, 'en', { numeric: true }) <= 0)
    throw new UserError(`the version must be later than ${manifest.version}`)
  if (!UNRELEASED.exec(changes)?.[1]?.trim()) throw new UserError('CHANGELOG.md has no changes under "Unreleased"')
  for (const each of [manifest, lock, lock.packages['']]) each.version = version
  return [
    ...[manifest, lock].map((each) => `${JSON.stringify(each, undefined, 2)}\n`),
    changes.replace(/^## Unreleased\n/m, `## Unreleased\n\n## ${version} (${date})\n`),
    chart.replace(/^(version|appVersion): .*/gm, `$1: ${version}`),
  ]
}

/** Changes files, but does not commit them. @throws UserError when it refuses; only `RECORDS` have changed then */
export async function prepareRelease(root: string, version: string, date: string, steps: ReleaseSteps): Promise<void> {
  const git = (...args: readonly string[]): string => execFileSync('git', args, { cwd: root, encoding: 'utf8' })
  const texts = releasedTexts(root, version, date)
  // An earlier attempt has recorded its passes.
  if (git('status', '--porcelain', '--', ...RECORDS.map((path) => `:!${path}`)) !== '')
    throw new UserError('there are uncommitted changes: commit them first')

  const undo = (): void => {
    git('checkout', '--quiet', '--', ...CHANGED_FILES)
    git('clean', '--quiet', '--force', '--', `test/fixtures/*-${version}.tar.zst`)
  }
  process.once('exit', undo)
  try {
    for (const [i, name] of CHANGED_FILES.entries()) writeFileSync(join(root, name), texts[i] ?? '')
    await steps.packHomes(version)
    const tested = new Inputs(root)
    const upgrades = await steps.testUpgrades()
    // A skipped test proves nothing, for example on a machine that cannot mount file systems.
    if (upgrades.passed === 0 || upgrades.failed + upgrades.skipped > 0)
      throw new UserError(`all tests of upgrades must run and pass: ${tallyLine(upgrades)}`)
    const tests = await steps.testEverything()
    if (tests.passed === 0 || tests.failed > 0) throw new UserError(`all tests must pass: ${tallyLine(tests)}`)
    const [edited] = tested.edited()
    if (edited !== undefined) throw new UserError(`${edited} was edited during the tests`)
    await steps.buildPackages(version)
    rmSync(join(root, RELEASE_PROGRESS), { force: true })
  } catch (error) {
    undo()
    throw error
  } finally {
    process.off('exit', undo)
  }
}
