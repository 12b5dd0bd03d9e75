/** Observes the instances, and detects that the control plane itself was suspended and has missed their reports. */

import type { InstanceHosts } from '../../host/interface/host-agent.ts'
import { TIMEOUTS, type Timeouts } from '../../instance/failure-detection/timeouts.ts'
import type { Observation } from '../decisions/availability.ts'

/** The loops of clusters observe at least twice a second. After a longer pause, this process was suspended or had no processor time. */
const PAUSE_MS_MAX = 1300

export class InstanceObserver {
  readonly #hosts: Pick<InstanceHosts, 'seen'>
  readonly #missesReports: () => boolean
  readonly #timeouts: () => Timeouts
  #observedMs = performance.now()
  #watchingSinceMs = this.#observedMs
  /** Storage is only asked while an instance reports that it does not answer. @see Observation */
  storageAnswersSinceMs: number | null = null

  /** @param missesReports whether reports cannot arrive at the moment, for a reason that says nothing about the instances */
  constructor(
    hosts: Pick<InstanceHosts, 'seen'>,
    missesReports = (): boolean => false,
    timeouts = (): Timeouts => TIMEOUTS.dedicated,
  ) {
    this.#timeouts = timeouts
    this.#hosts = hosts
    this.#missesReports = missesReports
  }

  observe(): Observation {
    const nowMs = performance.now()
    if (nowMs - this.#observedMs > PAUSE_MS_MAX || this.#missesReports()) this.#watchingSinceMs = nowMs
    this.#observedMs = nowMs
    return {
      nowMs,
      seen: this.#hosts.seen(),
      watchingSinceMs: this.#watchingSinceMs,
      storageAnswersSinceMs: this.storageAnswersSinceMs,
      timeouts: this.#timeouts(),
    }
  }
}
