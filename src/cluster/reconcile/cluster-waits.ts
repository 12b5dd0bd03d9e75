/** Remembers since when a cluster has waited for each thing that its plan names. */

/** Usual starts and failovers take a few seconds, and have their own events. */
export const WAIT_EVENT_MS = 30_000

export interface ClusterWait {
  /** Completes the sentence "waiting 12 s for …". */
  readonly for: string
  readonly waitedMs: number
  /** The error of the last attempt, if an action fails and is repeated. */
  readonly problem: string | null
}

export type PlannedWait = Omit<ClusterWait, 'waitedMs'>

interface Remembered {
  readonly sinceMs: number
  readonly problem: string | null
  readonly isReported: boolean
}

export class ClusterWaits {
  #waits = new Map<string, Remembered>()

  /** @param onLong called once for each wait that has lasted `WAIT_EVENT_MS`, and again if it has thrown */
  update(planned: readonly PlannedWait[], nowMs: number, onLong: (wait: ClusterWait) => void): void {
    const before = this.#waits
    if (planned.length === 0 && before.size === 0) return
    this.#waits = new Map()
    for (const { for: what, problem } of planned) {
      const known = this.#waits.get(what) ?? { sinceMs: nowMs, isReported: false, ...before.get(what), problem }
      this.#waits.set(what, { ...known, problem: known.problem ?? problem })
    }
    for (const [what, wait] of this.#waits) {
      if (wait.isReported || nowMs - wait.sinceMs < WAIT_EVENT_MS) continue
      onLong({ for: what, waitedMs: nowMs - wait.sinceMs, problem: wait.problem })
      this.#waits.set(what, { ...wait, isReported: true })
    }
  }

  /** Lists the waits of the last plan, the longest first. */
  list(nowMs: number): ClusterWait[] {
    return [...this.#waits]
      .map(([what, { sinceMs, problem }]) => ({ for: what, waitedMs: Math.round(nowMs - sinceMs), problem }))
      .sort((a, b) => b.waitedMs - a.waitedMs)
  }
}

/** `12 s for demo-2 to open the volume` */
export const waitText = ({ for: what, waitedMs, problem }: ClusterWait): string =>
  `${Math.floor(waitedMs / 1000)} s for ${what}${problem === null ? '' : ` (the last attempt failed: ${problem})`}`

/** Says why a cluster's writer is not available. @returns undefined if the cluster waits for nothing */
export function notOpenText(cluster: string, writer: string, waits: readonly ClusterWait[]): string | undefined {
  const wait = waits.find((each) => each.for.split(/[ ,]/).includes(writer)) ?? waits[0]
  return wait && `cluster ${cluster} is not open: waiting ${waitText(wait)}`
}
