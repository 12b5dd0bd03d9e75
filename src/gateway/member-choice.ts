/** Chooses the member of an endpoint that gets the next connection. Pure. */

export interface Candidate {
  /** Open connections, and those being opened. */
  readonly connections: number
  /** When it last refused a connection; -Infinity: never. */
  readonly failedMs: number
  /** The number of the choice that last selected it; 0: none has. */
  readonly lastChoice: number
}

/** The time for which a failed member is avoided, so that few clients wait for it until the control plane removes it. */
const AVOID_FAILED_MS = 1000

/**
 * Chooses the member with the fewest connections, and among equals the least recently chosen, so that short connections
 * are distributed as well. Members that have just failed are chosen last.
 * @returns undefined when all have been tried
 */
export function chooseMember<T extends Candidate>(
  members: readonly T[],
  tried: ReadonlySet<T>,
  nowMs: number,
): T | undefined {
  const hasFailed = ({ failedMs }: T): number => (nowMs - failedMs < AVOID_FAILED_MS ? 1 : 0)
  const order = (a: T, b: T): number =>
    hasFailed(a) - hasFailed(b) || a.connections - b.connections || a.lastChoice - b.lastChoice
  return members
    .filter((member) => !tried.has(member))
    .reduce<T | undefined>((best, each) => (best === undefined || order(each, best) < 0 ? each : best), undefined)
}
