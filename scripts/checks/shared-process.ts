/** Runs several test files in one process, which saves starting Node and loading the same modules, or a region, for each. */
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

/** Small enough that the processes end at about the same time. */
const FILES_MAX = 20

/** Signs that a file uses the machine, or changes what other files in its process would see. */
const NEEDS_OWN_PROCESS = [
  /'node:(child_process|dgram|fs|fs\/promises|http|https|net|os|timers\/promises|tls|worker_threads)'/,
  /\bprocess\.|\bmock\.|\bglobalThis\b|\brunSeed\b|\bawait import\(/,
  // Hooks and statements outside of a suite would apply to all files, or delay them.
  /^((before|after)(Each)?\(|(const .* = )?await )/m,
]

const canShareProcess = (path: string): boolean => {
  const code = readFileSync(path, 'utf8')
  return !NEEDS_OWN_PROCESS.some((sign) => sign.test(code))
}

export const sharesRegion = (path: string): boolean => readFileSync(path, 'utf8').includes("/shared-region.ts'")

/** Divides unit tests among processes. Neighbouring files without I/O share one, as they load the same modules. */
export function divideFiles(paths: readonly string[]): string[][] {
  const pure = paths.filter(canShareProcess).sort()
  const groups = Map.groupBy(pure, (_, index) => Math.floor(index / FILES_MAX)).values()
  return [...groups, ...paths.filter((path) => !pure.includes(path)).map((path) => [path])]
}

export const SHARED_PROCESS = import.meta.filename

if (import.meta.main) for (const path of process.argv.slice(2)) await import(pathToFileURL(path).href)
