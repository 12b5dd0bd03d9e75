/**
 * Slows down links and CPUs at random times, so that late responses meet all other faults. `slow-links/` checks the progress and
 * the bytes of transfers.
 */
import { ZONES } from './fleet.ts'
import type { Random } from './random.ts'
import type { Simulation } from './simulation.ts'

/** @returns a function that ends all slowdowns */
export function slowDownSometimes(simulation: Simulation, random: Random): () => void {
  const { events, network, fleet } = simulation
  let isEnded = false
  const reset = (): void => {
    for (const zone of ZONES) network.unlimit(zone)
    for (const host of fleet.hosts) host.cpuWaitUsMax = 0
  }
  const change = (): void => {
    if (isEnded) return
    reset()
    const zone = random.pick(ZONES)
    if (random.chance(0.5)) {
      network.limit(zone, {
        bytesPerSecond: random.magnitude(125_000, 1_250_000),
        delayUs: random.magnitude(100, 300_000),
      })
      simulation.count('slow link')
    } else {
      const waitUs = random.magnitude(10_000, 1_500_000)
      for (const host of fleet.hosts) if (host.options.config.zone === zone) host.cpuWaitUsMax = waitUs
      simulation.count('slow CPU')
    }
    events.after(random.magnitude(20_000, 2_000_000), change)
  }
  events.after(random.below(100_000), change)
  return () => {
    isEnded = true
    reset()
  }
}
