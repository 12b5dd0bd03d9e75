/**
 * The order in which a server applies the journal, as a reducer: `orderApply` changes the state in place and returns
 * effects. One batch is under way at a time, and the caller sends `done` when it is committed.
 *
 * The entry of a transaction that is prepared on this server is applied by COMMIT PREPARED, and every other entry by its
 * rows. A prepared transaction can therefore be rolled back at any time, also when its verdict is unknown.
 */
import type { Entry } from '../interface/entry.ts'
import type { Position } from '../interface/journal.ts'
import type { Faults } from '../interface/server-options.ts'

export type ApplyEvent<Body> =
  /** A transaction is prepared on this server. It must come before the transaction's request is sent. */
  | { readonly type: 'prepared'; readonly id: string }
  /** A prepared transaction was refused, blocks the applier, or is given up. */
  | { readonly type: 'release'; readonly id: string }
  /** Durable entries that follow `after`. They may repeat earlier ones, but must not leave a gap. */
  | { readonly type: 'entries'; readonly after: Position; readonly entries: readonly Entry<Body>[] }
  | { readonly type: 'done' }

export interface Batch<Body> {
  readonly after: Position
  readonly entries: readonly Entry<Body>[]
}

export type ApplyEffect<Body> =
  /** Apply the entries and store the position behind them, in one transaction. */
  | ({ readonly type: 'apply' } & Batch<Body>)
  /** Commit the prepared transactions of the entries, in their order. */
  | ({ readonly type: 'commit-prepared' } & Batch<Body>)
  | { readonly type: 'rollback-prepared'; readonly id: string }
  /** The entries are visible: their clients get the answer, and new snapshots include them. */
  | ({ readonly type: 'applied' } & Batch<Body>)

export interface ApplyOptions<Body> extends Pick<Faults, 'skipsApplyOrder'> {
  /** Returns the share of a batch that an entry takes; with 1 or more it is applied alone. */
  readonly shareOf?: (entry: Entry<Body>) => number
}

const ENTRIES_PER_BATCH = 256

export interface ApplyOrder<Body> {
  readonly options: ApplyOptions<Body>
  /** All entries up to this position are visible. */
  applied: Position
  received: Position
  /** The entries behind `applied` that no batch has taken, by position. */
  readonly queue: Map<Position, Entry<Body>>
  /** Prepared transactions that are neither being committed nor rolled back. */
  readonly prepared: Set<string>
  running: Batch<Body> | undefined
}

export const newApplyOrder = <Body>(position: Position, options: ApplyOptions<Body> = {}): ApplyOrder<Body> => ({
  options,
  applied: position,
  received: position,
  queue: new Map(),
  prepared: new Set(),
  running: undefined,
})

/** Returns the position at which the next batch begins. */
function nextPosition<Body>(state: ApplyOrder<Body>): Position | undefined {
  if (state.options.skipsApplyOrder)
    for (const [position, { id }] of state.queue) if (state.prepared.has(id)) return position
  return state.queue.keys().next().value
}

function startBatch<Body>(state: ApplyOrder<Body>, first: Position): ApplyEffect<Body> {
  const isOwn = state.prepared.has((state.queue.get(first) as Entry<Body>).id)
  const entries: Entry<Body>[] = []
  for (let position = first, filled = 0; entries.length < ENTRIES_PER_BATCH; position++) {
    const entry = state.queue.get(position)
    if (entry === undefined || state.prepared.has(entry.id) !== isOwn) break
    filled += state.options.shareOf?.(entry) ?? 0
    if (filled > 1 && entries.length > 0) break
    entries.push(entry)
    state.queue.delete(position)
    state.prepared.delete(entry.id)
    if (filled >= 1) break
  }
  state.running = { after: first - 1, entries }
  return { type: isOwn ? 'commit-prepared' : 'apply', ...state.running }
}

export function orderApply<Body>(state: ApplyOrder<Body>, event: ApplyEvent<Body>): ApplyEffect<Body>[] {
  const effects: ApplyEffect<Body>[] = []
  switch (event.type) {
    case 'prepared':
      state.prepared.add(event.id)
      break
    case 'release':
      if (state.prepared.delete(event.id)) effects.push({ type: 'rollback-prepared', id: event.id })
      break
    case 'entries':
      if (event.after > state.received)
        throw new RangeError(`the entries between ${state.received} and ${event.after + 1} are missing`)
      for (const entry of event.entries.slice(state.received - event.after)) state.queue.set(++state.received, entry)
      break
    case 'done':
      if (state.running === undefined) throw new RangeError('no batch is under way')
      effects.push({ type: 'applied', ...state.running })
      state.running = undefined
      state.applied = (state.queue.keys().next().value ?? state.received + 1) - 1
      break
  }
  const first = state.running === undefined ? nextPosition(state) : undefined
  if (first !== undefined) effects.push(startBatch(state, first))
  return effects
}
