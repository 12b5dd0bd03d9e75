/** Chooses and orders the end-to-end files of a run. Pure. */
import { hash } from 'node:crypto'
import { isInArea } from './areas.ts'
import type { E2eFile } from './declaration.ts'
import type { Job } from './schedule.ts'
import type { Selection } from './selection.ts'

type Choice = Pick<Selection, 'tests' | 'isRelease' | 'staleMinutes' | 'areas' | 'tiers' | 'parts'>

/** The files that match the areas, tiers and parts of paths on the command line. */
export const matchingFiles = (files: readonly E2eFile[], { areas, tiers, parts }: Choice): E2eFile[] =>
  files.filter(
    ({ path, area, tier }) =>
      (areas.length === 0 || areas.includes(area)) &&
      (tiers.length === 0 || tiers.includes(tier)) &&
      (parts.length === 0 || parts.some((part) => path.includes(part))),
  )

export interface Checkout {
  readonly commit: string
  /** The paths that have changed recently. */
  readonly changed: readonly string[]
  /** The files that `npm test` always runs. */
  readonly smoke: readonly string[]
  sharesRegion(path: string): boolean
}

export interface Plan {
  readonly jobs: readonly Job[]
  /** Files that belong to another kind of run. */
  readonly omitted: readonly E2eFile[]
}

const jobOf = (files: readonly E2eFile[], isRequired: boolean): Job => ({
  paths: files.map(({ path }) => path),
  seconds: files.reduce((sum, { seconds }) => sum + seconds, 0),
  isAlone: files.some(({ isAlone }) => isAlone),
  isRequired,
})

/** Those that run alone come first, as the machine is still idle. Then the longest, so that all end together. */
function requiredJobs(files: readonly E2eFile[], { sharesRegion }: Checkout): Job[] {
  const sharing = files.filter(({ path, tier, isAlone }) => tier === 'always' && !isAlone && sharesRegion(path))
  return [sharing, ...files.filter((file) => !sharing.includes(file)).map((file) => [file])]
    .filter((group) => group.length > 0)
    .map((group) => jobOf(group, true))
    .sort((a, b) => Number(b.isAlone) - Number(a.isAlone) || (b.seconds ?? 0) - (a.seconds ?? 0))
}

function sortedBy(files: readonly E2eFile[], rankOf: (file: E2eFile) => string): E2eFile[] {
  const ranks = new Map(files.map((file) => [file, rankOf(file)]))
  return files.toSorted((a, b) => (`${ranks.get(a)}` < `${ranks.get(b)}` ? -1 : 1))
}

/**
 * Changed areas come first, and then the months of the latest passes. CI commits no results, so the commit's hash orders the rest,
 * and every file has its turn.
 */
function byUrgency(files: readonly E2eFile[], { commit, changed }: Checkout): E2eFile[] {
  const areas = [...new Set(files.map(({ area }) => area))].filter((area) =>
    changed.some((path) => isInArea(area, path)),
  )
  return sortedBy(files, ({ path, area, pass, isAlone }) =>
    [!areas.includes(area), pass?.time.slice(0, 7), isAlone, hash('sha1', commit + path)].join(),
  )
}

export const byAge = (files: readonly E2eFile[]): E2eFile[] =>
  sortedBy(files, ({ path, pass, isAlone }) => [pass?.time, isAlone, path].join())

function divide(files: readonly E2eFile[], choice: Choice, checkout: Checkout) {
  const inTier = (wanted: E2eFile['tier']) => files.filter(({ tier }) => tier === wanted)
  const isNamed = choice.areas.length + choice.tiers.length + choice.parts.length > 0
  if (choice.staleMinutes !== undefined) return { required: [], optional: byAge(files) }
  if (choice.isRelease || isNamed) return { required: files, optional: [] }
  if (choice.tests === 'all') return { required: inTier('always'), optional: byUrgency(inTier('if-time'), checkout) }
  if (choice.tests === 'named') return { required: inTier('always'), optional: [] }
  return { required: files.filter(({ path }) => checkout.smoke.includes(path)), optional: [] }
}

export function planE2e(all: readonly E2eFile[], choice: Choice, checkout: Checkout): Plan {
  const files = matchingFiles(all, choice)
  const { required, optional } = divide(files, choice, checkout)
  const planned = new Set([...required, ...optional])
  return {
    jobs: [...requiredJobs(required, checkout), ...optional.map((file) => jobOf([file], false))],
    omitted: files.filter((file) => !planned.has(file)),
  }
}
