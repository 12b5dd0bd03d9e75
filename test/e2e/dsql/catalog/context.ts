/** What the groups of `dsql-catalog.test.ts` share. */
import assert from 'node:assert/strict'
import type { CatalogCluster, CatalogSession } from './catalog-cluster.ts'

/** A cluster, with a session of `admin` on each of its two processors. It is filled before the first test. */
export interface Context {
  cluster: CatalogCluster
  a: CatalogSession
  b: CatalogSession
}

/** The errors of a deferred foreign key that is checked after the other transaction was applied. */
const DEFERRED_CONFLICTS = ['40001', '23503']

/** Runs two transactions at the same time. @returns the code of the error of one, or `committed` if both commit */
export async function race(
  [first, firstSql]: readonly [CatalogSession, string],
  [second, secondSql]: readonly [CatalogSession, string],
): Promise<string> {
  await Promise.all([first.session.begin(), second.session.begin()])
  try {
    await first.session.query(firstSql)
    await second.session.query(secondSql)
    // An applier ends transactions whose locks are in its way. Preparing both at once leaves the decision to the adjudicator.
    const outcomes = await Promise.all(
      [first, second].map(({ session }) =>
        session.commit().then(
          () => 'committed',
          (error) => (DEFERRED_CONFLICTS.includes(error.code) ? 'Conflict' : `${error.code}`),
        ),
      ),
    )
    assert.ok(outcomes.includes('committed'), `${outcomes}`)
    return outcomes.find((outcome) => outcome !== 'committed') ?? 'committed'
  } finally {
    await Promise.all([first.session.rollback(), second.session.rollback()])
  }
}

export const conflicts = async ({ a, b }: Context, first: string, second: string): Promise<void> =>
  assert.equal(await race([a, first], [b, second]), 'Conflict', `${first} | ${second}`)

export const bothCommit = async ({ a, b }: Context, first: string, second: string): Promise<void> =>
  assert.equal(await race([a, first], [b, second]), 'committed', `${first} | ${second}`)

/** Checks the first column of a query on both processors. */
export async function bothReturn({ a, b }: Context, sql: string, expected: readonly (string | null)[]): Promise<void> {
  assert.deepEqual([await a.values(sql), await b.values(sql)], [expected, expected], sql)
}
