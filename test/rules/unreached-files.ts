import { basename, dirname, join } from 'node:path'
import { findUses } from '../../scripts/checks/dependents.ts'
import type { SourceFile } from './source-file.ts'

/** Tests often put the name of a fixture together, so only its name without version and extension must occur. */
const fixtureName = (path: string): string | undefined =>
  /^test\/fixtures\/([^/.]+?)(?:-v?[\da-f]*\d[\da-f]*)?(?:[./]|$)/.exec(path)?.[1]

/** Whether code names a directory beside it that contains the file. */
const namesDirectoryOf = (path: string, source: SourceFile): boolean =>
  dirname(path) === join(dirname(source.path), basename(dirname(path))) &&
  new RegExp(`['"\`](?:\\./)?${basename(dirname(path))}/?['"\`$]`).test(source.code)

/** @returns those of the paths that the start files neither import nor name, also not through other files */
export function unreachedFiles(
  paths: readonly string[],
  sources: readonly SourceFile[],
  starts: readonly string[],
): string[] {
  const uses = findUses(sources, [...new Set([...paths, ...sources.map(({ path }) => path)])])
  const reached = new Set(starts)
  // A set also iterates over entries that are added meanwhile.
  for (const path of reached) for (const used of uses.get(path) ?? []) reached.add(used)
  const running = sources.filter(({ path }) => reached.has(path))
  const isNamed = (path: string): boolean => {
    const name = fixtureName(path)
    return running.some((source) => (name === undefined ? namesDirectoryOf(path, source) : source.code.includes(name)))
  }
  return paths.filter((path) => !reached.has(path) && !path.endsWith('.md') && (path.endsWith('.ts') || !isNamed(path)))
}
