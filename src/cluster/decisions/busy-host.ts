/**
 * How much later than usual instances report, and engines answer, because their host is overloaded. All instances are late
 * then: 15 readers that reconnect to a new writer made every engine seem to hang for seconds, and restarting them made it
 * worse. An instance that really hangs is the only one that is late. Pure.
 */
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'

/** Instances report, and query their engines, at least once a second. */
const USUAL_MS = 1500

/** @param others the other instances of the cluster @returns their median delay; 0 when there are none */
export function hostDelayMs(others: readonly ObservedInstance[], nowMs: number): number {
  const delays = others
    .filter(({ phase, report }) => phase === 'running' && report?.state === 'available')
    .map(({ reportedAtMs, report }) => Math.max(nowMs - reportedAtMs, report?.answeredMsAgo ?? 0) - USUAL_MS)
    .sort((a, b) => a - b)
  return Math.max(delays[Math.floor((delays.length - 1) / 2)] ?? 0, 0)
}
