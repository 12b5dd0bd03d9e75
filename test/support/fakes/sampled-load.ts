/** Sessions and activities for tests of Performance Insights that need no engine. */
import type { ActiveSession } from '../../../src/engine/interface/session-sampling.ts'
import { type Activity, floorTo, LOAD, LoadBlock, summaryOf } from '../../../src/insights/history/load-block.ts'
import type { LoadHistory } from '../../../src/insights/history/load-history.ts'

const CLIENT = {
  ...{ state: 'active', sessionType: 'client backend', user: 'ann', host: '10.0.0.1', application: 'shop' },
  ...{ database: 'orders', wait: 'CPU', waitType: 'CPU' },
}

export const session = (text: string, more: Partial<ActiveSession> = {}): ActiveSession => ({
  ...{ ...CLIENT, id: 1, text, isTruncated: false, runningMs: 10, digest: '' },
  ...more,
})

/** @param statement is both the id and the text */
export const activity = (statement: string, more: Partial<Activity> = {}): Activity => ({
  ...{ ...CLIENT, statement, text: statement },
  ...more,
})

/** Writes a sample for each second. @param activeAt returns the active sessions; undefined: no sample */
export function writeSeconds(
  history: LoadHistory,
  from: number,
  to: number,
  activeAt: (second: number) => readonly Activity[] | undefined,
): void {
  for (let start = floorTo(from, 60); start < to; start += 60) {
    const block = history.read(0, start) ?? new LoadBlock(0, start)
    for (let second = Math.max(start, from); second < Math.min(start + 60, to); second++) {
      const active = activeAt(second)
      if (active !== undefined) block.addValue(second, LOAD, summaryOf(active.length))
      for (const each of active ?? []) block.addLoad(second, block.intern(each), { seconds: 1, runningMs: 10 })
    }
    if (block.slots.size > 0) history.write(block)
  }
}
