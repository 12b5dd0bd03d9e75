/** Parses the arguments of `npm test`. */
import { parseArgs } from 'node:util'
import { TIERS, type Tier } from './declaration.ts'

export interface Selection {
  /** `all`: every case of each test. `named`: the requested stages and files. `short`: the files of `short-run.ts`. */
  readonly tests: 'all' | 'named' | 'short'
  /** Whether everything runs, without a deadline and whatever has changed. */
  readonly isRelease: boolean
  /** The time for the end-to-end files whose latest passes are the oldest. */
  readonly staleMinutes: number | undefined
  readonly stages: readonly string[]
  readonly areas: readonly string[]
  readonly tiers: readonly Tier[]
  /** Parts of paths, to run only the matching test files. */
  readonly parts: readonly string[]
  readonly isListing: boolean
  /** The commit since which files count as changed. */
  readonly since: string | undefined
  /** The file that records what has passed. */
  readonly progress: string | undefined
}

export interface Names {
  readonly stages: readonly string[]
  readonly areas: readonly string[]
}

export const usage = ({ stages, areas }: Names): string => `usage: npm test -- [OPTION ...] [PART-OF-A-PATH ...]
  --all               every case, as in CI
  --release           every case of every file, without a deadline
  --stale MINUTES     the end-to-end files that have not passed for the longest time
  --only NAME[,NAME]  stages: ${stages.join(', ')}
                      tiers of e2e: ${TIERS.join(', ')}
                      areas of e2e: ${areas.join(', ')}
  --list              prints the test files instead of running them
  --since COMMIT      counts the files that differ from this commit as changed
  --progress FILE     records what has passed, and repeats it only after a change that can affect it`

const ALIASES = new Map([
  ['processes', 'e2e'],
  ['long', 'if-time'],
])

/** @throws Error for invalid arguments */
export function parseSelection(args: readonly string[], known: Names): Selection {
  const { values, positionals: parts } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', multiple: true },
      all: { type: 'boolean' },
      release: { type: 'boolean', default: false },
      stale: { type: 'string' },
      list: { type: 'boolean', default: false },
      since: { type: 'string' },
      progress: { type: 'string' },
    },
    allowPositionals: true,
  })
  const names = (values.only ?? []).flatMap((text) => text.split(',')).map((name) => ALIASES.get(name) ?? name)
  const unknown = names.find((name) => ![...known.stages, ...TIERS, ...known.areas].includes(name))
  if (unknown !== undefined) throw new Error(`unknown stage, tier or area ${unknown}`)
  const areas = known.areas.filter((area) => names.includes(area))
  const tiers = TIERS.filter((tier) => names.includes(tier))
  const { stale } = values
  if (stale !== undefined && !/^[1-9]\d{0,4}$/.test(stale)) throw new Error('--stale needs 1 to 99999 minutes')
  if (stale !== undefined && values.release) throw new Error('--stale excludes --release')
  const named = areas.length + tiers.length > 0 || stale ? [...names, 'e2e'] : names
  return {
    tests: values.all || values.release || stale ? 'all' : names.length + parts.length === 0 ? 'short' : 'named',
    isRelease: values.release,
    staleMinutes: stale === undefined ? undefined : Number(stale),
    stages: known.stages.filter((stage) => named.length === 0 || named.includes(stage)),
    areas,
    tiers,
    parts,
    isListing: values.list,
    since: values.since,
    progress: values.progress,
  }
}
