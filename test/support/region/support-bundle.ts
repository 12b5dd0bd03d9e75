/** Reads support bundles with the system's `tar`. */
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Returns the content of each file, by its path below the bundle's directory. */
export function unpackBundle(archive: string): Map<string, string> {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-bundle-'))
  try {
    execFileSync('tar', ['-xzf', archive, '-C', folder, '--strip-components=1'])
    const files = globSync('**', { cwd: folder }).filter((path) => statSync(join(folder, path)).isFile())
    return new Map(files.sort().map((path) => [path, readFileSync(join(folder, path), 'utf8')]))
  } finally {
    rmSync(folder, { recursive: true })
  }
}
