/** Installs the programs that the home of an earlier release needs under this one, while the earlier release can still run it. */
import { existsSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import type { Home } from '../host/home/home.ts'
import { readMembership } from '../host/peers/membership.ts'
import { hasTable } from '../system/files/sqlite-statements.ts'
import { messageOf, UserError } from '../system/user-error.ts'

/** Finds peers and witnesses of DSQL clusters whose journal has yet to migrate to a cross-region etcd. */
const UNMIGRATED = `SELECT 1 FROM cluster WHERE record ->> '$.witnessOf' IS NOT NULL
  OR (record ->> '$.dsql.multiRegion.isPeered' AND record ->> '$.dsql.multiRegion.journal' IS NULL)`

const BUSY_MS_MAX = 5000

function needsEtcd(home: Home): boolean {
  // Several hosts have an etcd already, which only a running region can upgrade.
  if (readMembership(home) !== undefined || !existsSync(home.control)) return false
  using database = new DatabaseSync(home.control, { timeout: BUSY_MS_MAX })
  return hasTable(database, 'cluster') && database.prepare(UNMIGRATED).get() !== undefined
}

/** Changes nothing outside of the home's `engines`. @throws UserError */
export async function installUpgradePrograms(home: Home): Promise<void> {
  if (!needsEtcd(home)) return
  const { installCrossRegionEtcd } = await import('../host/cross-region/member-program.ts')
  await installCrossRegionEtcd(home, []).catch((cause: unknown) => {
    throw new UserError(
      `this home cannot be upgraded, as its multi-region DSQL clusters need etcd: ${messageOf(cause)}`,
      { cause },
    )
  })
}
