/** Chooses and orders the end-to-end files of a run. Pure. */
import { hash } from 'node:crypto'
import type { E2eFile } from './declaration.ts'
import type { Job } from './schedule.ts'
import type { Selection } from './selection.ts'

/** Words in the paths of an area's sources, besides the area's name. */
const SOURCE_WORDS: Readonly<Record<string, readonly string[]>> = {
  api: ['services'],
  backup: ['archives', 'export', 'snapshots'],
  cluster: ['control', 'instance', 'region'],
  filesystem: ['fuse', 'file-server'],
  global: ['link', 'secondaries', 'secondary', 'pairing'],
  hosts: ['host', 'etcd', 'managers'],
  monitoring: ['insights', 'metrics', 'recommendations'],
  package: ['bin', 'testing', 'library', 'Dockerfile'],
  proxy: ['gateway', 'ipc', 'relay', 'wire'],
  security: ['iam', 'sandbox'],
  serverless: ['pausing', 'scaling'],
  storage: ['protocol', 'volume'],
  upgrade: ['fixtures', 'records'],
}

export function isAreaChanged(area: string, changed: readonly string[]): boolean {
  const word = new RegExp(`\\b(?:${[area, ...(SOURCE_WORDS[area] ?? [])].join('|')})\\b`)
  return changed.some((path) => !path.endsWith('.md') && word.test(path))
}

type Choice = Pick<Selection, 'tests' | 'isRelease' | 'areas' | 'tiers' | 'parts'>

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
  /** The files that `npm test` runs as time remains, the most urgent first. */
  readonly due: readonly string[]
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

/** Changed areas come first. The commit's hash orders the rest, so that every file has its turn. */
function byUrgency(files: readonly E2eFile[], { commit, changed }: Checkout): E2eFile[] {
  const rank = ({ path, area, isAlone }: E2eFile): string =>
    `${Number(!isAreaChanged(area, changed))}${Number(isAlone)}${hash('sha1', commit + path)}`
  const ranks = new Map(files.map((file) => [file, rank(file)]))
  return files.toSorted((a, b) => (`${ranks.get(a)}` < `${ranks.get(b)}` ? -1 : 1))
}

function divide(files: readonly E2eFile[], choice: Choice, checkout: Checkout) {
  const inTier = (wanted: E2eFile['tier']) => files.filter(({ tier }) => tier === wanted)
  const isNamed = choice.areas.length + choice.tiers.length + choice.parts.length > 0
  if (choice.isRelease || isNamed) return { required: files, optional: [] }
  if (choice.tests === 'all') return { required: inTier('always'), optional: byUrgency(inTier('if-time'), checkout) }
  if (choice.tests === 'named') return { required: inTier('always'), optional: [] }
  const required = files.filter(({ path }) => checkout.smoke.includes(path))
  const others = inTier('always').filter((file) => !required.includes(file))
  return { required, optional: checkout.due.flatMap((due) => others.filter(({ path }) => path === due)) }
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
