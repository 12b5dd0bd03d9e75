/** `npm run release -- VERSION`: prepares a release, unless a test or an upgrade fails. It continues an earlier attempt. */
import { join } from 'node:path'
import { UserError } from '../../src/system/user-error.ts'
import { RELEASE_PROGRESS } from '../checks/inputs.ts'
import { checkWithTally, checkWithTool } from '../checks/program.ts'
import { buildPackages } from './packages.ts'
import { PACKER, provideHomes } from './packed-homes.ts'
import { prepareRelease, refuseTestSettings } from './release.ts'

const ROOT = join(import.meta.dirname, '../..')
/** Only for a run that hangs: each test has a limit of its own. */
const LIMIT_MS = 24 * 3_600_000
/** The files that open released homes. */
const UPGRADES = '/released-'
const npmTest = (...args: readonly string[]) => checkWithTally(['npm', 'test', '--silent', '--', ...args], LIMIT_MS)

/** In a process of its own: the helpers of tests set environment variables, which `npm test` must not inherit. */
async function packHomes(version: string): Promise<void> {
  const { failed } = await checkWithTool([process.execPath, PACKER, version], LIMIT_MS)
  if (failed > 0) throw new UserError('the homes of this version could not be packed')
}

const [version, ...rest] = process.argv.slice(2)
if (version === undefined || version.startsWith('-') || rest.length > 0) {
  console.error('usage: npm run release -- VERSION')
  process.exit(2)
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))

try {
  refuseTestSettings(process.env)
  await prepareRelease(ROOT, version, new Date().toISOString().slice(0, 10), {
    packHomes: () => provideHomes(ROOT, version, () => packHomes(version)),
    testUpgrades: () => npmTest('--release', '--progress', RELEASE_PROGRESS, '--only', 'e2e', UPGRADES),
    testEverything: () => npmTest('--release', '--progress', RELEASE_PROGRESS),
    buildPackages: () => buildPackages(ROOT, version),
  })
  console.log(
    `\n${version} is prepared, with its packages in release/${version}. Read its section of CHANGELOG.md, then:\n`,
  )
  console.log(`    git add --all && git commit --message "Release ${version}" && git tag v${version}`)
} catch (error) {
  if (!(error instanceof UserError)) throw error
  console.error(`no release: ${error.message}`)
  process.exitCode = 1
}
