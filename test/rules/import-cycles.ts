import { posix } from 'node:path'
import type { SourceFile } from './source-file.ts'

const importedPaths = ({ path, imports }: SourceFile): string[] =>
  imports.filter((to) => to.startsWith('.')).map((to) => posix.join(posix.dirname(path), to))

/** @returns groups of files that import each other in a circle, types too; each group sorted */
export const importCycles = (files: readonly SourceFile[]): string[][] =>
  cyclesOf(new Map(files.map((file) => [file.path, importedPaths(file)])))

/**
 * Compares the parts of each folder: its subfolders with everything in them, and its other files together (`FOLDER/*`).
 * @returns groups of parts that import each other in a circle
 */
export function folderCycles(files: readonly SourceFile[]): string[][] {
  const imports = new Map<string, string[]>()
  for (const file of files)
    for (const path of importedPaths(file)) {
      const [from, to] = [file.path.split('/').with(-1, '*'), path.split('/').with(-1, '*')]
      const depth = from.findIndex((name, i) => name !== to[i]) + 1
      if (depth === 0) continue
      const part = from.slice(0, depth).join('/')
      imports.set(part, [...(imports.get(part) ?? []), to.slice(0, depth).join('/')])
    }
  return cyclesOf(imports)
}

/** Finds strongly connected components, with Tarjan's algorithm. */
function cyclesOf(imports: ReadonlyMap<string, readonly string[]>): string[][] {
  const order = new Map<string, number>()
  const lowest = new Map<string, number>()
  const open: string[] = []
  const cycles: string[][] = []
  const visit = (path: string): void => {
    const number = order.size
    order.set(path, number)
    lowest.set(path, number)
    open.push(path)
    for (const to of imports.get(path) ?? []) {
      if (!imports.has(to)) continue
      if (!order.has(to)) visit(to)
      if (open.includes(to)) lowest.set(path, Math.min(lowest.get(path) ?? 0, lowest.get(to) ?? 0))
    }
    if (lowest.get(path) !== number) return
    const component = open.splice(open.indexOf(path))
    if (component.length > 1) cycles.push(component.sort())
  }
  for (const path of imports.keys()) if (!order.has(path)) visit(path)
  return cycles
}
