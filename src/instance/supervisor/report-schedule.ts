/** Decides at each heartbeat whether an instance reports: twice a second, or once if it answers, has no clients, and wrote nothing. */
import type { EngineReport } from '../../engine/interface/database-engine.ts'
import { HEARTBEAT_MS } from '../../system/time/heartbeat.ts'

/** The engine and the file server of an instance without clients answer every second. */
const QUIET_ANSWER_MS_MAX = 1300

export class ReportSchedule {
  #reportedAtMs = 0
  /** The engine's position at the last heartbeat. */
  #position: string | null = null

  noteReport(): void {
    this.#reportedAtMs = performance.now()
  }

  isDue(isAvailable: boolean, engine: EngineReport | undefined, answeredMsAgo: number): boolean {
    const isUnused = engine?.connections === 0 && engine.position === this.#position
    const isQuiet = isAvailable && isUnused && answeredMsAgo < QUIET_ANSWER_MS_MAX
    this.#position = engine?.position ?? null
    return !isQuiet || performance.now() - this.#reportedAtMs > HEARTBEAT_MS * 1.5
  }
}
