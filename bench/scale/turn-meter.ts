/**
 * Measures the processor time of the event loop's thread between two looks at it: one among the timers of each turn, and one among
 * its immediates. No task can take longer than the stretch that it is part of.
 */

import { readFileSync } from 'node:fs'

/** How long this thread could have run, but other programs had all processors. */
export const queuedMs = (): number => Number(readFileSync('/proc/thread-self/schedstat', 'utf8').split(' ')[1]) / 1e6

export function threadMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

export interface PhaseFigures {
  readonly name: string
  /** Processor time of the longest stretch, which includes all its tasks and the garbage collector. */
  readonly longestMs: number
  /** Processor time of the thread, as a share of the phase's duration. */
  readonly busyPercent: number
  readonly seconds: number
}

export class TurnMeter {
  readonly phases: PhaseFigures[] = []
  readonly #log: (line: string) => void

  constructor(log: (line: string) => void) {
    this.#log = log
  }

  async measure<T>(name: string, phase: () => Promise<T>): Promise<T> {
    const [startMs, startThreadMs] = [performance.now(), threadMs()]
    let [lastMs, longestMs] = [startThreadMs, 0]
    const tick = (): void => {
      const nowMs = threadMs()
      longestMs = Math.max(longestMs, nowMs - lastMs)
      lastMs = nowMs
    }
    // Due in each turn that takes longer than this.
    const timer = setInterval(tick, 2)
    // Without a reference, it does not keep the loop from sleeping.
    const tickInEachTurn = (): NodeJS.Immediate =>
      setImmediate(() => {
        tick()
        immediate = tickInEachTurn()
      }).unref()
    let immediate = tickInEachTurn()
    try {
      return await phase()
    } catch (error) {
      // The region may take a while to stop.
      this.#log(`${name} has failed: ${error} ${(error as Error).cause ?? ''}`)
      throw error
    } finally {
      clearInterval(timer)
      clearImmediate(immediate)
      tick()
      const ms = performance.now() - startMs
      this.phases.push({ name, longestMs, busyPercent: (100 * (lastMs - startThreadMs)) / ms, seconds: ms / 1000 })
      const memory = Math.round(process.memoryUsage.rss() / 1e6)
      this.#log(`${name}: ${Math.round(ms / 1000)} s, longest stretch ${longestMs.toFixed(1)} ms, ${memory} MB`)
    }
  }
}
