// e2e: if-time
/** Recommendations for PostgreSQL, with bound parameters. `test/e2e/monitoring/recommendation-kinds.test.ts` has the longer cases, and MySQL. */
import { describe, it } from 'node:test'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { checkRecommendations } from '../../support/region/recommendation-check.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

describe('a PostgreSQL cluster that has lost an index and has a bloated table', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  withSharedRegion(async (shared) => {
    home = shared
    await home.succeeds('cluster', 'create', 'advised', '--readers', '0')
  })

  it('gets recommendations with measurements of clones, which their actions resolve', async (context) => {
    await home.api((rds) =>
      rds.modifyDBInstance({ DBInstanceIdentifier: 'advised-1', EnablePerformanceInsights: true }),
    )
    const client = await home.connect('advised')
    context.after(() => client.end())
    await checkRecommendations(home, {
      cluster: 'advised',
      query: (statement) => client.query(statement),
      count: (...values) => client.query('SELECT count(*) FROM item i WHERE i.owner = $1 AND i.note <> $2', values),
      setUp: [
        `CREATE TABLE item AS SELECT id, id % 50000 AS owner, 'n' AS note FROM generate_series(1, 400000) AS id`,
        'CREATE INDEX by_owner ON item (owner)',
        `CREATE TABLE queue AS SELECT id, repeat('x', 1000) AS body FROM generate_series(1, 12000) AS id`,
        'DELETE FROM queue WHERE id % 10 > 0',
        'VACUUM ANALYZE item, queue',
        'CHECKPOINT',
      ],
      dropIndex: 'DROP INDEX by_owner',
      createIndex: 'CREATE INDEX CONCURRENTLY ON "public"."item" ("owner");',
    })
  })
})
