/** Finds recent changes in git, as CI runs in a fresh clone that knows no earlier run. */
import { spawnSync } from 'node:child_process'

/** Commits that are submitted together are usually made within this time. */
const RECENT_SECONDS = 6 * 3600

export interface Changes {
  readonly commit: string
  /** Includes uncommitted files. Undefined without enough history: then everything counts as changed. */
  readonly paths: readonly string[] | undefined
}

/** @param since by default, the last commit that is six hours older than HEAD @throws Error if it is not a commit */
export function recentChanges(root: string, since?: string): Changes {
  const git = (...args: readonly string[]): string[] | undefined => {
    const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 64 * 2 ** 20 })
    return status === 0 ? stdout.split('\n').filter((line) => line !== '') : undefined
  }
  const [commit = '', seconds = '0'] = git('log', '-1', '--format=%H%n%ct') ?? []
  const base = since ?? git('rev-list', '-1', `--min-age=${Number(seconds) - RECENT_SECONDS}`, 'HEAD')?.[0]
  const tracked = base === undefined ? undefined : git('diff', '--name-only', '--no-renames', base, '--')
  if (tracked === undefined && since !== undefined) throw new Error(`${since} is not a commit`)
  return { commit, paths: tracked && [...tracked, ...(git('ls-files', '--others', '--exclude-standard') ?? [])] }
}
