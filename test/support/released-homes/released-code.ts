/** The code of a release, from the history of this repository. */
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { whenWeEnd } from '../harness/child-processes.ts'

const ROOT = join(import.meta.dirname, '../../..')

/** Returns the reason to skip tests that run a commit, or false. */
export const historyProblem = (commit: string): string | false =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0 &&
  `the git history of this checkout lacks ${commit}`

function dependenciesOf(checkout: string): Set<string> {
  const { packages }: { packages: Record<string, { version: string }> } = JSON.parse(
    readFileSync(join(checkout, 'package-lock.json'), 'utf8'),
  )
  return new Set(Object.entries(packages).flatMap(([path, { version }]) => (path === '' ? [] : `${path}@${version}`)))
}

/** Extracts a commit into a temporary directory, with its dependencies. */
export function checkOut(commit: string): { readonly path: string } & Disposable {
  const path = mkdtempSync(join(tmpdir(), 'borealis-code-'))
  const remove = (): void => rmSync(path, { recursive: true, force: true })
  const forget = whenWeEnd(remove)
  // Some programs run as the users of engines.
  chmodSync(path, 0o755)
  const input = execFileSync('git', ['archive', commit, '--', '.', ':!test'], { cwd: ROOT, maxBuffer: 1 << 30 })
  execFileSync('tar', ['-x', '-C', path], { input })
  if (dependenciesOf(path).isSubsetOf(dependenciesOf(ROOT)))
    symlinkSync(join(ROOT, 'node_modules'), join(path, 'node_modules'))
  // The first command installs what is missing, which it could not do in a network namespace.
  execFileSync(process.execPath, [join(path, 'bin/borealis'), '--version'])
  return {
    path,
    [Symbol.dispose]() {
      forget()
      remove()
    },
  }
}
