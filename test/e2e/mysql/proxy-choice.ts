/** The proxy of MySQL as a choice of its own, in a region whose cluster `demo` has a reader and no proxy. */
import assert from 'node:assert/strict'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import type { RegionHome } from '../../support/region/region-home.ts'

/** @param run runs statements, on the writer by default */
export async function checkProxyChoice(
  home: RegionHome,
  run: (statements: string, instance?: InstanceStatus) => Promise<string>,
): Promise<void> {
  const succeeds = async (...args: string[]) => (await home.succeeds(...args)).trim()
  /** Asks the load balancer of the reader endpoint, which only knows what is published. */
  const onReader = async (statement: string): Promise<string> => {
    const { endpoints } = await home.status()
    const reader = endpoints.find(({ name, type }) => name === 'demo' && type === 'reader')
    return succeeds('mysql', 'demo', `--host=${reader?.address}`, '-BNe', statement)
  }
  const READER = "SELECT @@innodb_read_only, @@super_read_only, LEFT(MD5('a'), 4)"

  assert.equal(await onReader(READER), '0\t1\t0cc1')
  await succeeds('cluster', 'modify', 'demo', '--proxy')
  assert.equal(await onReader(READER), '1\t1\t0cc1')
  assert.match(await run('SHOW MASTER STATUS'), /^binlog\./)

  const { DBClusters: [demo] = [] } = await home.api((rds) => rds.describeDBClusters({ DBClusterIdentifier: 'demo' }))
  assert.deepEqual(demo?.TagList, [{ Key: 'borealis:proxy', Value: 'on' }])
  const Tags = [{ Key: 'borealis:proxy', Value: 'yes please' }]
  const tagged = home.api((rds) => rds.addTagsToResource({ ResourceName: demo?.DBClusterArn, Tags }))
  await assert.rejects(tagged, /must be on or off/)

  await succeeds('cluster', 'branch', 'demo', 'proxied')
  assert.match(await succeeds('mysql', 'proxied', '-BNe', 'SHOW VOLUME STATUS'), /^Disks/)
  await succeeds('cluster', 'delete', 'proxied', '--no-wait')

  await succeeds('cluster', 'modify', 'demo', '--no-proxy')
  assert.equal(await onReader(READER), '0\t1\t0cc1')
  assert.match((await home.borealis('cluster', 'create', 'other', '--proxy')).output, /PostgreSQL needs no proxy/)
}
