/**
 * When a running instance has failed: it is silent, hangs, or is the only one that cannot reach its storage. The limits depend
 * on what a restart would cost its clients. Pure.
 */
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { InstanceStateName } from '../../instance/messages/instance-state.ts'
import { silentMs } from './availability.ts'
import { hostDelayMs } from './busy-host.ts'
import type { ClusterState } from './cluster-state.ts'
import { isInMaintenance } from './maintenance.ts'
import { isRenewalPostponed } from './reader-renewal.ts'

/** An overloaded host explains delays up to this time. An instance that is later hangs, whatever the others do. */
export const BUSY_HOST_MS_MAX = 6000
/**
 * Missing reports count this much later with several machines. The last report of a lost host can be a second older than its
 * last sign of life, and what follows from a silent host is decided in `host-loss.ts`.
 */
export const HOST_FIRST_MS = 1500
/** An engine was queried just before it became available. An answer from that time says nothing about later queries. */
const FIRST_ANSWER_MS = 1000

/** `lone writer`: there is no reader to promote. */
export type Part = 'writer' | 'lone writer' | 'reader'

/** The states in which an instance loads programs or recovers its database, which can block it for seconds. */
const STARTING: readonly InstanceStateName[] = ['opening', 'preparing', 'starting', 'recovering']
/** The limit of a start doubles this often. */
const DOUBLINGS_MAX = 4

/** Each start that was interrupted doubles the limit for the next one, so that a start succeeds on a machine of any speed. */
function startLimitMs(name: string, { instances, timeouts }: ClusterState): number {
  const { interruptedStarts = 0 } = instances.find((each) => each.name === name) ?? {}
  return timeouts.startHungMs * 2 ** Math.min(interruptedStarts, DOUBLINGS_MAX)
}

/** @returns why a reader has asked for a restart, if that is due */
const rebuildReason = ({ name, report }: ObservedInstance, part: Part, state: ClusterState): string | undefined =>
  part === 'reader' && report?.state === 'available' && report.storage !== 'waiting' && !isRenewalPostponed(name, state)
    ? (report.rebuild ?? undefined)
    : undefined

/** @returns why a running instance has to be replaced or restarted; undefined when it does not */
export function failureOf(seen: ObservedInstance, part: Part, state: ClusterState): string | undefined {
  const { report } = seen
  const instance = state.instances.find(({ name }) => name === seen.name)
  // Delays are expected during maintenance. A reader that asks for a restart cannot work without it.
  if (instance !== undefined && isInMaintenance(instance, state)) return rebuildReason(seen, part, state)
  const { nowMs, watchingSinceMs, timeouts } = state
  const { instanceSilentMs, writerHungMs, loneWriterHungMs, readerHungMs } = timeouts
  const withoutReportMs = silentMs(seen, state)
  const startMs = startLimitMs(seen.name, state)
  if (report === null) return withoutReportMs > startMs ? 'it has not reported since it was started' : undefined
  const others = state.instances.flatMap(({ name }) => (name === seen.name ? [] : (state.seen.get(name) ?? [])))
  const toleranceMs = Math.min(hostDelayMs(others, nowMs), BUSY_HOST_MS_MAX)
  const hostFirstMs = state.machines.length > 1 ? HOST_FIRST_MS : 0
  const runningMs = (part === 'lone writer' ? loneWriterHungMs : instanceSilentMs) + Math.max(toleranceMs, hostFirstMs)
  if (withoutReportMs > (STARTING.includes(report.state) ? startMs : runningMs))
    return `it has not reported for ${Math.round(withoutReportMs)} ms`

  if (report.state !== 'available') {
    const withoutAnswerMs = report.storage === 'waiting' ? 0 : (report.answeredMsAgo ?? 0)
    return withoutAnswerMs > startMs
      ? `it is ${report.state}, and has not responded for ${withoutAnswerMs} ms`
      : undefined
  }
  if (report.storage === 'waiting') {
    // Storage that is back may answer the control plane before the writer notices.
    const sinceMs = Math.max(seen.waitingSinceMs ?? nowMs, state.storageAnswersSinceMs ?? nowMs, watchingSinceMs)
    return part !== 'reader' && nowMs - sinceMs > timeouts.storageUnreachableMs
      ? 'it cannot reach its storage'
      : undefined
  }

  // While its file server was replaced, or the whole host was suspended, the engine could not answer.
  const couldAnswerSinceMs = Math.max(seen.availableSinceMs ?? nowMs, watchingSinceMs)
  const withoutAnswerMs = Math.min(report.answeredMsAgo ?? 0, nowMs - couldAnswerSinceMs)
  // The first sessions read the catalogs from the volume, which takes seconds while 15 readers connect.
  const answeredMs = seen.reportedAtMs - (report.answeredMsAgo ?? 0)
  const isFirstAnswer = answeredMs < (seen.availableSinceMs ?? 0) + FIRST_ANSWER_MS
  const usualMs = { writer: writerHungMs, 'lone writer': loneWriterHungMs, reader: readerHungMs }[part]
  const hungMs = Math.max(usualMs, isFirstAnswer ? loneWriterHungMs : 0)
  if (withoutAnswerMs > hungMs + toleranceMs)
    return `its engine has not responded for ${Math.round(withoutAnswerMs)} ms`

  return rebuildReason(seen, part, state)
}
