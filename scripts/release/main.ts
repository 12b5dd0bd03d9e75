/** `npm run release -- VERSION`: prepares a release, unless a test or an upgrade fails. */
import { join } from 'node:path'
import { UserError } from '../../src/system/user-error.ts'
import { checkWithTally, checkWithTool } from '../checks/program.ts'
import { prepareRelease } from './release.ts'

const LIMIT_MS = 90 * 60_000
const npmTest = (...args: readonly string[]) => checkWithTally(['npm', 'test', '--silent', '--', ...args], LIMIT_MS)

/** In a process of its own: the helpers of tests set environment variables, which `npm test` must not inherit. */
async function packHomes(version: string): Promise<void> {
  const { failed } = await checkWithTool([process.execPath, 'test/support/released-homes/pack.ts', version], LIMIT_MS)
  if (failed > 0) throw new UserError('the homes of this version could not be packed')
}

const [version, ...rest] = process.argv.slice(2)
if (version === undefined || version.startsWith('-') || rest.length > 0) {
  console.error('usage: npm run release -- VERSION')
  process.exit(2)
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))

try {
  await prepareRelease(join(import.meta.dirname, '../..'), version, new Date().toISOString().slice(0, 10), {
    testUpgrades: () => npmTest('--all', '--only', 'processes,hosts', '/released-'),
    packHomes,
    testEverything: () => npmTest('--all', '--only', 'types,lint,unit,sim,mutants,processes,long'),
  })
  console.log(`\n${version} is prepared. Read its section of CHANGELOG.md, then:\n`)
  console.log(`    git add --all && git commit --message "Release ${version}" && git tag v${version}`)
} catch (error) {
  if (!(error instanceof UserError)) throw error
  console.error(`no release: ${error.message}`)
  process.exitCode = 1
}
