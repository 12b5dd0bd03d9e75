/** A git repository with uncommitted files, for tests of the repository's own tools. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

/** @param files their contents by path */
export function temporaryCheckout(files: Readonly<Record<string, string>>) {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-checkout-'))
  const write = (path: string, content: string): void => {
    mkdirSync(dirname(join(directory.path, path)), { recursive: true })
    writeFileSync(join(directory.path, path), content)
  }
  execFileSync('git', ['init', '--quiet'], { cwd: directory.path })
  for (const [path, content] of Object.entries({ '.gitignore': 'node_modules', ...files })) write(path, content)
  return { ...directory, write }
}
