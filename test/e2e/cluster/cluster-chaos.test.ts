// e2e: always
/**
 * Injects random faults into a cluster with readers under load. No acknowledged change may be lost, no other may appear, and
 * all sessions must see what docs/use/readers.md guarantees. `mysql-chaos.test.ts` has the long form.
 */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { assertEnoughActivity, runChaos } from '../../support/chaos/cluster-chaos.ts'
import { POSTGRES_CHAOS as database } from '../../support/chaos/postgres-chaos.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { printedSeed } from '../../support/harness/waiting.ts'

const skip = whyNoMount() ?? false

/** The duration of the fault injection. Preparation and checks take about as long again. */
const CHAOS_MS = Number(process.env.BOREALIS_CHAOS_MS ?? (TESTS_ALL ? 30_000 : 15_000))

describe('a cluster with random faults', { skip }, () => {
  it('has exactly the acknowledged changes, on all instances', async () => {
    const seed = printedSeed('cluster chaos')
    const lines: string[] = []
    const print = (line: string) => lines.push(line)
    const report = await runChaos({ database, seed, ms: CHAOS_MS, readers: 2, asynchronous: false, print }).catch(
      (error: unknown) => {
        console.log(lines.join('\n'))
        throw error
      },
    )
    console.log(JSON.stringify(report))
    assert.deepEqual(report.problems, [], lines.join('\n'))
    assertEnoughActivity(report)
  })
})
