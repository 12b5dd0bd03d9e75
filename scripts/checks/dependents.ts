/** Finds the files that a program depends on: by imports, and by names of programs and data files in the code. */
import { basename, dirname, join } from 'node:path'
import type { SourceFile } from '../../test/rules/source-file.ts'

/** A text that ends with the name of a file, as in `join(folder, '..', 'zone-main.ts')`. */
const NAMED_FILE = /['"`]([\w./-]+\.\w+)['"`]/g
/** `bin/borealis` hands over to this program. */
const COMMAND = { named: /'bin', 'borealis'|bin\/borealis'/, program: 'src/cli/main.ts' }
/** Every file depends on these. */
const PACKAGES = ['package.json', 'package-lock.json']

/** The files that each file uses. */
export type Uses = ReadonlyMap<string, ReadonlySet<string>>

/** @param paths all files of the repository, with those that were deleted */
export function findUses(sources: readonly SourceFile[], paths: readonly string[]): Uses {
  const all = new Set(paths)
  const byName = Map.groupBy(paths, (path) => basename(path))
  const usedBy = ({ path, code }: SourceFile): string[] => [
    ...[...code.matchAll(NAMED_FILE)].flatMap(([, named = '']) => {
      const beside = join(dirname(path), named)
      return all.has(beside) ? [beside] : all.has(named) ? [named] : (byName.get(basename(named)) ?? [])
    }),
    ...(COMMAND.named.test(code) ? [COMMAND.program] : []),
    ...PACKAGES,
  ]
  return new Map(sources.map((source) => [source.path, new Set(usedBy(source))]))
}

/** @returns the programs, and all that they use directly or indirectly */
export function allUsedBy(uses: Uses, programs: readonly string[]): Set<string> {
  const used = new Set(programs)
  // A set also iterates over entries that are added meanwhile.
  for (const path of used) for (const each of uses.get(path) ?? []) used.add(each)
  return used
}
