/**
 * A member's requests for the DDL lock. During a *turn* with the lock it is the only one that writes. All its sessions share one
 * turn: a statement may wait for a lock of another session, which is about to change the schema as well.
 */

import { within } from '../../../system/time/within.ts'
import { EngineError } from '../../interface/engine-error.ts'

/** Covers the restart of a member, and the expulsion of its earlier process. */
const GRANT_MS_MAX = 60_000
/** Other members need as long for a change as this one. Its client waits for them, but not for hours. */
const SETTLE_MS_MAX = 30_000

interface Turn {
  readonly number: number
  readonly granted: PromiseWithResolvers<void>
  readonly settled: PromiseWithResolvers<void>
  users: number
  /** The version of the record that has granted it. */
  version?: number
}

/** Ends the use of a turn. Resolves when the other members have applied the changes, unless other sessions still use the turn. */
export type ReleaseDdlLock = () => Promise<void>

export class DdlLock {
  readonly #onChange: () => void
  #count = 0
  #current: Turn | undefined
  #unsettled: Turn[] = []

  /** @param onChange called when `wanted` has changed */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** `GroupReport.turn` */
  get wanted(): number | null {
    return this.#current?.number ?? null
  }

  /** @throws EngineError `TimedOut` */
  async acquire(): Promise<ReleaseDdlLock> {
    const [granted, settled] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    this.#current ??= { number: ++this.#count, granted, settled, users: 0 }
    const turn = this.#current
    if (turn.users++ === 0) this.#onChange()
    const isGranted = turn.granted.promise.then(() => true)
    if (await within(GRANT_MS_MAX, isGranted, { ref: false })) return () => this.#end(turn)
    await this.#end(turn)
    throw new EngineError('TimedOut', `the other writers have not paused within ${GRANT_MS_MAX / 1000} s`)
  }

  async #end(turn: Turn): Promise<void> {
    if (--turn.users > 0) return
    this.#current = undefined
    this.#onChange()
    if (turn.version === undefined) return
    this.#unsettled.push(turn)
    await within(SETTLE_MS_MAX, turn.settled.promise, { ref: false })
  }

  /** Does nothing if the turn is no longer wanted. */
  grant(number: number, version: number): void {
    if (this.#current?.number !== number) return
    this.#current.version = version
    this.#current.granted.resolve()
  }

  /** All members had caught up after the record got this version, or before. */
  settle(version: number): void {
    const isSettled = (turn: Turn): boolean => (turn.version ?? 0) < version
    for (const turn of this.#unsettled.filter(isSettled)) turn.settled.resolve()
    this.#unsettled = this.#unsettled.filter((turn) => !isSettled(turn))
  }
}
