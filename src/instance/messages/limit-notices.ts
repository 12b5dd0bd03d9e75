/**
 * Limits that an instance has reached, from which the region makes events. They are repeated in every report and identified by
 * their times, so that each becomes one event.
 */
import { LIMIT_KINDS, type LimitKind } from '../../engine/interface/database-engine.ts'

export interface LimitNotice {
  /** Unique within an instance. */
  readonly atMs: number
  readonly kind: LimitKind
  readonly details: Readonly<Record<string, string>>
}

/** Notices that a region can still read after it was down for a while. */
const KEPT = 20

export class LimitNotices {
  #all: readonly LimitNotice[] = []
  #lastMs = 0

  get all(): readonly LimitNotice[] {
    return this.#all
  }

  add(kind: LimitKind, details: LimitNotice['details']): void {
    this.#lastMs = Math.max(Date.now(), this.#lastMs + 1)
    this.#all = [...this.#all, { atMs: this.#lastMs, kind, details }].slice(-KEPT)
  }
}

/** Reads the notices in a report; ignores those that only another version knows. */
export function readNotices(raw: unknown): readonly LimitNotice[] {
  if (!Array.isArray(raw)) return []
  return raw.flatMap((each: unknown) => {
    const { atMs, kind, details } = (each ?? {}) as Partial<Record<keyof LimitNotice, unknown>>
    const known = LIMIT_KINDS.find((name) => name === kind)
    if (known === undefined || typeof atMs !== 'number' || typeof details !== 'object' || details === null) return []
    const texts = Object.entries(details).map(([name, value]) => [name, String(value)])
    return [{ atMs, kind: known, details: Object.fromEntries(texts) as Record<string, string> }]
  })
}
