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

export const canShareProcess = (code: string): boolean => !NEEDS_OWN_PROCESS.some((sign) => sign.test(code))

const sharesRegion = (code: string): boolean => code.includes("/shared-region.ts'")

/**
 * Divides test files among processes. All that use the shared region get one.
 * @param sharesProcesses whether neighbouring files without input and output share one too, as they load the same modules
 */
export function divideFiles(paths: readonly string[], sharesProcesses = false): string[][] {
  const matching = (test: (code: string) => boolean) => paths.filter((path) => test(readFileSync(path, 'utf8'))).sort()
  const pure = matching((code) => sharesProcesses && canShareProcess(code) && !sharesRegion(code))
  const groups = [matching(sharesRegion), ...Map.groupBy(pure, (_, index) => Math.floor(index / FILES_MAX)).values()]
  const alone = paths.filter((path) => !groups.some((group) => group.includes(path)))
  return [...groups.filter((group) => group.length > 0), ...alone.map((path) => [path])]
}

export const SHARED_PROCESS = import.meta.filename

if (import.meta.main) for (const path of process.argv.slice(2)) await import(pathToFileURL(path).href)
