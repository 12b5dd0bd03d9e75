// e2e: always
/**
 * Tests the recovery of PostgreSQL from a few LSNs and crashes. These programs test many:
 *
 *   node test/support/faults/lsn-recovery.ts --lsns 200
 *   node test/support/faults/crash-loops.ts --rounds 50
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { crashOnce } from '../../support/faults/crash-loops.ts'
import { type History, makeHistory, pickPoint, provePoint } from '../../support/faults/lsn-recovery.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { printedSeed } from '../../support/harness/waiting.ts'
import { VICTIMS } from '../../support/region/region-crashes.ts'

const skip = whyNoMount() ?? false

const LSNS = 4
const CLIENTS = 6
/** Includes one crash. */
const LOAD_MS = 8000

describe('a cluster after load and crashes', { skip }, () => {
  const seed = printedSeed('postgres-recovery')
  const random = new Random(seed)
  let history: History

  before(async () => {
    history = await makeHistory(seed, CLIENTS, LOAD_MS)
    console.log(`${history.cluster.load.acknowledged} transfers were acknowledged`)
  })
  after(async () => {
    await history?.cluster[Symbol.asyncDispose]()
  })

  for (let i = 0; i < LSNS; i++) {
    const kind = i % 2 === 0 ? 'view' : 'branch'
    it(`recovers at an LSN of its history, as a ${kind}, with exactly the transfers that were durable then`, async () => {
      const { problems, ...report } = await provePoint(history, pickPoint(history, random), kind)
      console.log(JSON.stringify(report))
      assert.deepEqual(problems, [])
    })
  }

  for (const victim of VICTIMS) {
    it(`keeps all acknowledged transfers when ${victim} is killed under load`, async () => {
      history.cluster.start()
      const { problems, ...report } = await crashOnce(history.cluster, victim, random)
      console.log(JSON.stringify(report))
      assert.deepEqual(problems, [])
    })
  }
})
