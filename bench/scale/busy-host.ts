/** A fake host whose instances report what busy engines do: counters that grow, and a lag that changes with each report. */

import type { EngineActivity } from '../../src/engine/interface/engine-activity.ts'
import type { HostEvent } from '../../src/host/interface/host-agent.ts'
import type { InstanceReport } from '../../src/instance/messages/instance-report.ts'
import { FakeHost } from '../../test/support/fakes/fake-hosts.ts'

const STARTED_MS = Date.now()

/** Read at each sample, as the simulated week has more samples than reports. */
function activity(): EngineActivity {
  const atMs = Date.now()
  const ms = atMs - STARTED_MS
  return {
    ...{ atMs, startedMs: STARTED_MS, transactionIdsUsed: 1 + ms, deadlocks: 0 },
    ...{ commits: ms, blocksHit: 9 * ms, blocksRead: ms, processorMs: ms / 2 },
  }
}

const WITH_ACTIVITY = Object.defineProperty({}, 'activity', { get: activity })

const copyOf = ({ activity: _, ...rest }: InstanceReport) => Object.assign(Object.create(WITH_ACTIVITY), rest)

/** A fake host repeats the same report, which is copied only once, as that counts against the region. */
const copies = new WeakMap<InstanceReport, InstanceReport>()

function busy(event: HostEvent): HostEvent {
  if (event.event !== 'instance' || event.instance.report === null) return event
  const report = copies.get(event.instance.report) ?? copyOf(event.instance.report)
  copies.set(event.instance.report, report)
  if (report.lagMs !== null) report.lagMs = Math.round(20 * Math.random())
  return { ...event, instance: { ...event.instance, report } }
}

export class BusyHost extends FakeHost {
  override subscribe(listener: (event: HostEvent) => void): () => void {
    return super.subscribe((event) => listener(busy(event)))
  }
}
