// e2e: always
/**
 * Kills a process at a step of a promotion in place, under load: no acknowledged commit may be lost, and no page be damaged.
 * `BOREALIS_PROMOTIONS=300` tries every process at every step several times.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { Random } from '../../../sim/random.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { childrenOf, signal, titleOf } from '../../../src/system/process/processes.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { printedSeed } from '../../support/harness/waiting.ts'
import { LoadedCluster } from '../../support/region/loaded-cluster.ts'
import { PromotableCluster, STEPS } from '../../support/region/promotable-cluster.ts'
import type { RegionHome } from '../../support/region/region-home.ts'

const ROUNDS = Number(process.env.BOREALIS_PROMOTIONS ?? STEPS.length + 1)
/** About the length of a step, and of the first checkpoint. */
const DELAY_MS_MAX = 80

const VICTIMS: Readonly<
  Record<string, (reader: InstanceStatus, home: RegionHome) => Promise<number | null | undefined>>
> = {
  nothing: async () => undefined,
  supervisor: async ({ pid }) => pid,
  'file server': async ({ serverPid }) => serverPid,
  postmaster: async ({ enginePid }) => enginePid,
  checkpointer: async ({ enginePid }) => childrenOf(enginePid!).find((child) => /checkpointer/.test(titleOf(child))),
  agent: async (_, home) => home.processes('agent-main.ts')[0],
  zone: async (_, home) => (await home.status()).storageNodes[0]?.pid,
}

it('an interrupted promotion in place loses nothing', {
  skip: whyNoMount() ?? false,
  timeout: ROUNDS * 120_000,
}, async () => {
  const seed = printedSeed('promotion crashes')
  const random = new Random(seed)
  await using loaded = await LoadedCluster.make(seed, 4, process.env.BOREALIS_PROMOTED_VERSION)
  const cluster = await PromotableCluster.prepare(loaded.home, { shared_buffers: '512' })
  const victims = Object.entries(VICTIMS)
  let reached = 0
  for (let round = 0; round < ROUNDS; round++) {
    // The two lengths have no common divisor, so every pair occurs.
    const [step, [victim, find]] = [STEPS[(seed + round) % STEPS.length]!, victims[round % victims.length]!]
    const { writer, reader } = await cluster.instances()
    await cluster.query(writer, 'CHECKPOINT')
    const pid = await find(reader, loaded.home)
    assert(victim === 'nothing' || pid != null, `no ${victim}`)
    const log = cluster.watchLog(reader)
    loaded.start()
    try {
      await loaded.progress(random.between(20, 150))
      // A restartpoint, which may still be running during the promotion.
      if (random.chance(0.5)) cluster.query(reader, 'CHECKPOINT').catch(() => {})
      await pause(random.between(0, 100))
      process.kill(writer.pid!, 'SIGKILL')
      const isReached = await cluster.reach(reader, log, step)
      await pause(random.between(0, DELAY_MS_MAX))
      if (isReached && pid != null) signal(pid, 'SIGKILL')
      if (isReached) reached++
      await cluster.writerAfter(writer, reader)
      await loaded.progress(30)
    } finally {
      await loaded.stop()
    }
    console.log(`${round + 1}: ${victim} killed at '${step}'; last step: ${log().at(-1)}`)
    await cluster.instances()
    assert.deepEqual(await loaded.check(), [], `round ${round + 1}`)
  }
  assert(reached > ROUNDS / 2, `only ${reached} promotions have reached their step`)
})
