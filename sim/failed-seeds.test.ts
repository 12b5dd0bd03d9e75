import { describe, it } from 'node:test'
import { FAILED_SEEDS } from './failed-seeds.ts'
import { runSeed } from './simulation.ts'

describe('the simulator passes when', () => {
  for (const [cause, seeds] of Object.entries(FAILED_SEEDS))
    for (const seed of seeds) it(`${cause} (seed ${seed})`, async () => void (await runSeed(seed, {})))
})
