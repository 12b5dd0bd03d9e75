import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import {
  DescribeDBClusterEndpointsCommand,
  DescribeDBClustersCommand,
  DescribeDBInstancesCommand,
  DescribeEventsCommand,
} from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'
import { clusterRecord, instanceRecord } from '../../../../test/support/fakes/cluster-records.ts'
import { recordEvent } from '../../../records/events/event-log.ts'

/** `db1-a` sorts between `db1` and `db10`. */
const NAMES = Array.from({ length: 100 }, (_, i) => [`db${i}`, `db${i}-a`])
  .flat()
  .sort()
const MaxRecords = 20

describe('lists of 200 clusters', () => {
  const api = suiteApi({ writesData: false, hasBackupStore: false })
  // Records without loops, so that only requests observe instances.
  before(() => {
    const { store } = api.plane
    for (const name of NAMES) {
      store.putCluster({ ...clusterRecord(), name, resourceId: name, writer: name })
      store.putInstance({ ...instanceRecord('demo-1'), name, cluster: name })
    }
  })

  type Page = readonly [names: readonly (string | undefined)[] | undefined, marker: string | undefined]
  const lists: Record<string, { readonly expected: readonly string[]; page(Marker?: string): Promise<Page> }> = {
    clusters: {
      expected: NAMES,
      async page(Marker) {
        const page = await api.client.send(new DescribeDBClustersCommand({ Marker, MaxRecords }))
        return [page.DBClusters?.map((each) => each.DBClusterIdentifier), page.Marker]
      },
    },
    instances: {
      expected: NAMES,
      async page(Marker) {
        const page = await api.client.send(new DescribeDBInstancesCommand({ Marker, MaxRecords }))
        return [page.DBInstances?.map((each) => each.DBInstanceIdentifier), page.Marker]
      },
    },
    endpoints: {
      expected: NAMES.flatMap((name) => [`${name} READER`, `${name} WRITER`]),
      async page(Marker) {
        // Pages end between the endpoints of a cluster.
        const page = await api.client.send(
          new DescribeDBClusterEndpointsCommand({ Marker, MaxRecords: MaxRecords + 1 }),
        )
        return [page.DBClusterEndpoints?.map((each) => `${each.DBClusterIdentifier} ${each.EndpointType}`), page.Marker]
      },
    },
  }

  for (const [what, { expected, page }] of Object.entries(lists))
    it(`have all ${what} once, and a page describes only its own`, async (context) => {
      // Each description observes the instances once.
      const described = context.mock.method(api.plane.observer, 'observe').mock
      const all = []
      let marker: string | undefined
      do {
        described.resetCalls()
        const [names = [], next] = await page(marker)
        assert.ok(described.callCount() > 0 && described.callCount() <= 4 * MaxRecords, `${described.callCount()}`)
        all.push(...names)
        marker = next
      } while (marker !== undefined)
      assert.deepEqual(all, expected)
    })

  it('have all events once, also those of one source', async () => {
    const { database } = api.plane.accounts.of(undefined).plane
    const sources = Array.from({ length: 450 }, (_, i) => `db${i % 2}`)
    for (const name of sources) recordEvent(database, Date.now(), 'clusterCreated', { name, arn: name })
    for (const selection of [{}, { SourceType: 'db-cluster', SourceIdentifier: 'db1' }] as const) {
      const found = []
      let Marker: string | undefined
      do {
        const page = await api.client.send(new DescribeEventsCommand({ ...selection, Marker }))
        found.push(...(page.Events ?? []).map((each) => each.SourceIdentifier))
        Marker = page.Marker
      } while (Marker !== undefined)
      assert.deepEqual(
        found,
        sources.filter((name) => !('SourceType' in selection) || name === 'db1'),
      )
    }
  })
})
