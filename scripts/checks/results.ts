/** The committed record of each end-to-end file's latest pass with all cases, and of its duration. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const RESULTS_FILE = 'test/results.tsv'
const HEADER = 'file\tseconds\tpassed\tcommit'

export interface Pass {
  /** `2026-12-31T21:30Z` */
  readonly time: string
  readonly commit: string
}

export interface Result {
  /** The duration beside two other files, unless the file runs alone. Without a pass, it is an estimate. */
  readonly seconds: number
  readonly pass: Pass | undefined
}

/** The estimate for a new file. It also determines the file's time limits. */
export const NO_RESULT: Result = { seconds: 300, pass: undefined }

export function readResults(root: string): Map<string, Result> {
  const file = join(root, RESULTS_FILE)
  const lines = existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split(/\r?\n/).slice(1) : []
  return new Map(
    lines.map((line) => {
      const [, path, seconds, time, commit = ''] = /^(\S+)\t([1-9]\d*)(?:\t(\S+Z)\t(\w*))?$/.exec(line) ?? []
      if (path === undefined) throw new Error(`${RESULTS_FILE} has an invalid line: ${line}`)
      return [path, { seconds: Number(seconds), pass: time === undefined ? undefined : { time, commit } }]
    }),
  )
}

export const passAt = (now: Date, commit: string): Pass => ({
  time: `${now.toISOString().slice(0, 16)}Z`,
  commit: commit.slice(0, 8),
})

/** Stores the pass of one process, whose files share its duration in their earlier proportions. Forgets deleted files. */
export function recordPass(root: string, paths: readonly string[], seconds: number, pass: Pass): void {
  const results = readResults(root)
  const earlier = (path: string): number => (results.get(path) ?? NO_RESULT).seconds
  const factor = seconds / paths.reduce((sum, path) => sum + earlier(path), 0)
  for (const path of paths) results.set(path, { seconds: Math.max(1, Math.round(earlier(path) * factor)), pass })
  const lines = [...results]
    .filter(([path]) => existsSync(join(root, path)))
    .map(([path, { seconds, pass }]) => [path, seconds, ...(pass ? [pass.time, pass.commit] : [])].join('\t'))
  const file = join(root, RESULTS_FILE)
  writeFileSync(`${file}.tmp`, [HEADER, ...lines.sort(), ''].join('\n'))
  renameSync(`${file}.tmp`, file)
}

const DAY_MS = 86_400_000

/** Returns one line about the files that have gone untested for the longest time. Pure. */
export function stalenessText(files: readonly (Result & { readonly path: string })[], now: Date): string {
  const passes = files.flatMap(({ path, pass }) => (pass ? [{ path, atMs: Date.parse(pass.time) }] : []))
  const [oldest] = passes.sort((a, b) => a.atMs - b.atMs)
  const age = oldest && `; the oldest is ${Math.floor((now.getTime() - oldest.atMs) / DAY_MS)} days old: ${oldest.path}`
  return `${passes.length} of ${files.length} end-to-end files have a recorded pass${age ?? ''}`
}
