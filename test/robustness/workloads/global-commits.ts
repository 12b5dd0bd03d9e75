/** A global cluster has one writer at a time. Each commit stays in the primary, or in the clone that a failover leaves. */
import assert from 'node:assert/strict'
import type { RegionFaultRecord } from '../faults/regions.ts'
import type { Workload } from '../scenario.ts'
import type { WitnessedDatabase } from '../topologies/witnessed-database.ts'

/** @param takeoverMsMax the time beyond the lease in which writes must continue. Only an idle machine can keep to one */
export const globalCommits =
  (takeoverMsMax = Number.POSITIVE_INFINITY): Workload<WitnessedDatabase, RegionFaultRecord> =>
  (world) => ({
    async across(inject, test) {
      await world.untilProtected()
      const { database } = world
      const { primary: old, secondary: next } = database
      const { enginePid } = await old.home.writer(old.cluster)
      await using throughEndpoint = database.load(next, 1)
      await throughEndpoint.commits()

      const { role, strandsCommits, heal } = await inject()
      if (role !== 'primary') return world.assertKeepsWriter(enginePid, heal)
      const failedAtMs = Date.now()
      await world.untilTakenOver()
      await throughEndpoint.commits(1)
      const writesAfterMs = Date.now() - failedAtMs
      await world.loadOn().commits()

      await heal()
      const unshipped = await world.untilRejoined(throughEndpoint)
      await using fromOldRegion = database.load(old, 1)
      await fromOldRegion.commits(1)
      const marginMs = world.assertOneWriter()
      test.diagnostic(
        `writes after ${writesAfterMs} ms, ${marginMs} ms after the old primary's last; ${unshipped} commits only in the clone`,
      )
      assert(unshipped > 0 || !strandsCommits, 'the old primary has not committed during the fault')
      assert(writesAfterMs <= world.leaseMs + takeoverMsMax, `writes paused for ${writesAfterMs} ms`)
    },
    history: () => [world.loadOn(), world.loadOn(world.database.secondary)],
  })
