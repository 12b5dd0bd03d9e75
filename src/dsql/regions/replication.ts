/**
 * Elects a leader among the three copies of a journal, and replicates its entries: Raft with pre-vote, as a pure reducer
 * (docs/spec/dsql.md#two-regions-and-a-witness). No decision about safety depends on a clock. The caller has three duties:
 *
 * 1. It carries out the effects in their order, each after the earlier ones are durable. So a leader has what it sends, and the
 *    answer of one other copy makes a majority. Only `durable` and `resign` take effect at once.
 * 2. After a failure of its storage it starts again from what is stored.
 * 3. It passes `append` only between the effect `durable` and the next `append` or `resign`.
 *
 * Messages may be lost, repeated and reordered.
 */
import type { Position } from '../interface/journal.ts'
import { commonEnd, isSameHistory, lastTerm, type TermHistory, withTerm } from './term-history.ts'

export const TICK_MS = 100
const HEARTBEAT_TICKS = 2
/** A copy that has heard its leader within this time helps nobody to replace it. */
const LEADER_STICKINESS_TICKS = 12
/** A leader without answers resigns after this time, and the first region begins an election. */
const SILENT_TICKS = 20
/** Each further region waits this much longer, so that votes are rarely split. */
const STAGGER_TICKS = 5

export interface Membership {
  readonly self: string
  /** The two regions with endpoints, in the same order everywhere. */
  readonly peers: readonly [string, string]
  readonly witness: string
}

/** The part of a copy that is stored besides its entries. */
export interface Terms {
  readonly term: number
  readonly votedFor: string | null
  readonly history: TermHistory
}

export type Message<Entry> = { readonly term: number } & (
  | /** A trial asks whether the copy would vote in that term, and changes nothing. */
  { readonly kind: 'ask-vote'; readonly isTrial: boolean; readonly lastTerm: number; readonly end: Position }
  | { readonly kind: 'vote'; readonly isTrial: boolean }
  | (Shipment & { readonly kind: 'entries'; readonly entries: readonly Entry[] })
  /** `isBehind`: the copy lacks entries that the leader had in that round. */
  | { readonly kind: 'stored'; readonly round: number; readonly end: Position; readonly isBehind: boolean }
  /** The receiver's term is over. */
  | { readonly kind: 'outdated' }
  /** A witness that leads asks a region that has all entries to replace it. */
  | { readonly kind: 'take-over' }
)

export interface Shipment {
  readonly term: number
  /** Counts the shipments of a term. */
  readonly round: number
  readonly history: TermHistory
  /** The position before the first entry of the message. */
  readonly after: Position
  /** The leader's end. The message may stop before it. */
  readonly end: Position
  readonly trimmed: Position
}

interface Progress {
  readonly end: Position
  /** The round in which missing entries were sent last. Answers to earlier rounds do not ask for them again. */
  readonly resentRound: number
  readonly silentTicks: number
}

interface Leading {
  readonly is: 'leader'
  readonly round: number
  /** The round of the append that is not durable yet; at first, that of the term's start. */
  readonly awaitedRound: number | null
  /** The entries up to here are no longer needed by the adjudicator. */
  readonly released: Position
  readonly others: Readonly<Record<string, Progress>>
}

export type Role =
  | { readonly is: 'follower'; readonly leader: string | null }
  | { readonly is: 'candidate'; readonly isTrial: boolean }
  | Leading

export interface Replication extends Membership, Terms {
  readonly trimmed: Position
  readonly end: Position
  readonly role: Role
  /** The time since the role began, or since a follower heard its leader. */
  readonly ticks: number
}

export type ReplicationEvent<Entry> =
  | { readonly kind: 'tick' }
  | { readonly kind: 'message'; readonly from: string; readonly message: Message<Entry> }
  /** A large message to or from that copy is on its way, and delays the others. */
  | { readonly kind: 'transfer'; readonly with: string }
  /** An append without entries only asks whether this copy still leads. */
  | { readonly kind: 'append'; readonly entries: readonly Entry[] }
  | { readonly kind: 'release'; readonly upTo: Position }

export type Effect<Entry> =
  /** Stores the terms and deletes the entries behind `end`, both or neither. */
  | { readonly do: 'save'; readonly terms: Terms; readonly end: Position }
  /** Appends entries. After a failure, the copy has a prefix of them. */
  | { readonly do: 'store'; readonly entries: readonly Entry[] }
  | { readonly do: 'trim'; readonly upTo: Position }
  | { readonly do: 'send'; readonly to: string; readonly message: Message<Entry> }
  /** Sends a message with stored entries: at least one. */
  | { readonly do: 'resend'; readonly to: string; readonly shipment: Shipment }
  /** Two copies have everything up to `end`, and no later term had begun when the last `append` came. */
  | { readonly do: 'durable'; readonly end: Position }
  /** Ends the adjudicator. The outcome of its last append is unknown. */
  | { readonly do: 'resign' }

export interface Step<Entry> {
  readonly state: Replication
  readonly effects: readonly Effect<Entry>[]
}

const WITHOUT_LEADER: Role = { is: 'follower', leader: null }

export const startReplication = (
  membership: Membership,
  terms: Terms,
  trimmed: Position,
  end: Position,
): Replication => ({
  ...{ ...membership, ...terms, trimmed, end },
  ...{ role: WITHOUT_LEADER, ticks: 0 },
})

export const leaderOf = ({ role, self }: Replication): string | null =>
  role.is === 'leader' ? self : role.is === 'follower' ? role.leader : null

/** The regions that have not answered a leader for a while. */
export const silentRegions = ({ role }: Replication): string[] =>
  Object.entries(role.is === 'leader' ? role.others : {})
    .filter(([, { silentTicks }]) => silentTicks >= SILENT_TICKS)
    .map(([name]) => name)

export const othersOf = ({ self, peers, witness }: Membership): string[] =>
  [...peers, witness].filter((each) => each !== self)

const only = <Entry>(state: Replication, ...effects: Effect<Entry>[]): Step<Entry> => ({ state, effects })
const send = <Entry>(to: string, message: Message<Entry>): Effect<Entry> => ({ do: 'send', to, message })
const save = ({ term, votedFor, history, end }: Replication): Effect<never> => ({
  do: 'save',
  terms: { term, votedFor, history },
  end,
})
const after = <Entry>(earlier: readonly Effect<Entry>[], { state, effects }: Step<Entry>): Step<Entry> =>
  only(state, ...earlier, ...effects)

// ---------------------------------------------------------------- elections

function campaign<Entry>(before: Replication, isTrial: boolean): Step<Entry> {
  const term = before.term + 1
  const state: Replication = {
    ...before,
    ...(!isTrial && { term, votedFor: before.self }),
    ...{ role: { is: 'candidate', isTrial }, ticks: 0 },
  }
  const { history, end } = state
  const request = { kind: 'ask-vote', term, isTrial, lastTerm: lastTerm(history, end), end } as const
  return only<Entry>(state, ...(isTrial ? [] : [save(state)]), ...othersOf(state).map((to) => send<Entry>(to, request)))
}

function answerCandidate<Entry>(state: Replication, from: string, asked: Message<Entry> & { kind: 'ask-vote' }) {
  const { term, isTrial } = asked
  const ownTerm = lastTerm(state.history, state.end)
  const hasEverything = asked.lastTerm > ownTerm || (asked.lastTerm === ownTerm && asked.end >= state.end)
  const vote = send<Entry>(from, { kind: 'vote', term, isTrial })
  if (!hasEverything) return only<Entry>(state)
  if (isTrial) {
    const hasLeader = state.role.is === 'leader' || (leaderOf(state) !== null && state.ticks < LEADER_STICKINESS_TICKS)
    return hasLeader ? only<Entry>(state) : only(state, vote)
  }
  if (state.votedFor !== null && state.votedFor !== from) return only<Entry>(state)
  const voted = { ...state, votedFor: from, ticks: 0 }
  return only(voted, save(voted), vote)
}

function lead<Entry>(before: Replication): Step<Entry> {
  const { term, trimmed, end } = before
  const progress: Progress = { end: 0, resentRound: 0, silentTicks: 0 }
  const others = Object.fromEntries(othersOf(before).map((name) => [name, progress]))
  const state = { ...before, history: withTerm(before.history, term, trimmed, end), ticks: 0 }
  const role: Leading = { is: 'leader', round: 0, awaitedRound: 1, released: trimmed, others }
  return after([save(state)], broadcast<Entry>(state, role, []))
}

// ---------------------------------------------------------------- the leader

const shipmentOf = ({ term, history, end, trimmed }: Replication, round: number, after: Position): Shipment => ({
  ...{ term, round, history },
  ...{ after, end, trimmed },
})

/** Begins a round. @param entries the last ones of the state */
function broadcast<Entry>(state: Replication, role: Leading, entries: readonly Entry[]): Step<Entry> {
  const round = role.round + 1
  const message = { kind: 'entries', ...shipmentOf(state, round, state.end - entries.length), entries } as const
  return only({ ...state, role: { ...role, round } }, ...othersOf(state).map((to) => send(to, message)))
}

function append<Entry>(state: Replication, role: Leading, entries: readonly Entry[]): Step<Entry> {
  const appended = { ...state, end: state.end + entries.length }
  const step = broadcast(appended, { ...role, awaitedRound: role.round + 1 }, entries)
  return entries.length === 0 ? step : after([{ do: 'store', entries }], step)
}

function onStored<Entry>(
  state: Replication,
  before: Leading,
  from: string,
  answer: Message<Entry> & { kind: 'stored' },
) {
  const known = before.others[from] as Progress
  const end = Math.max(known.end, answer.end)
  const effects: Effect<Entry>[] = []
  let { round, awaitedRound } = before
  let { resentRound } = known
  if (answer.isBehind && end < state.end && answer.round >= resentRound) {
    resentRound = ++round
    // A late answer may name an end that all copies have passed.
    effects.push({ do: 'resend', to: from, shipment: shipmentOf(state, round, Math.max(end, state.trimmed)) })
  }
  if (answer.end === state.end && state.self === state.witness)
    effects.push(send(from, { kind: 'take-over', term: state.term }))
  else if (answer.end === state.end && awaitedRound !== null && answer.round >= awaitedRound) {
    awaitedRound = null
    effects.push({ do: 'durable', end: state.end })
  }
  const others = { ...before.others, [from]: { end, resentRound, silentTicks: 0 } }
  return only({ ...state, role: { ...before, round, awaitedRound, others } }, ...effects)
}

/** Entries are kept until all three copies have them, so a region that returns can always catch up. */
function trim<Entry>(state: Replication, limit: Position): Step<Entry> {
  const upTo = Math.min(limit, state.end)
  return upTo > state.trimmed ? only({ ...state, trimmed: upTo }, { do: 'trim', upTo }) : only(state)
}

function tickLeader<Entry>(state: Replication, before: Leading): Step<Entry> {
  const others = Object.entries(before.others).map(
    ([name, each]) => [name, { ...each, silentTicks: each.silentTicks + 1 }] as const,
  )
  if (others.every(([, { silentTicks }]) => silentTicks >= SILENT_TICKS))
    return only({ ...state, role: WITHOUT_LEADER, ticks: 0 }, { do: 'resign' })
  const role = { ...before, others: Object.fromEntries(others) }
  if (state.ticks % HEARTBEAT_TICKS !== 0) return only({ ...state, role })
  const trimmed = trim<Entry>(state, Math.min(role.released, ...others.map(([, { end }]) => end)))
  return after(trimmed.effects, broadcast<Entry>(trimmed.state, role, []))
}

// ---------------------------------------------------------------- followers

function onEntries<Entry>(before: Replication, from: string, message: Message<Entry> & { kind: 'entries' }) {
  const { term, round, history } = message
  const effects: Effect<Entry>[] = []
  let state: Replication = { ...before, role: { is: 'follower', leader: from }, ticks: 0 }
  if (!isSameHistory(history, state.history)) {
    state = { ...state, history, end: commonEnd(state.history, state.end, history) }
    effects.push(save(state))
  }
  const entries = message.after <= state.end ? message.entries.slice(state.end - message.after) : []
  if (entries.length > 0) effects.push({ do: 'store', entries })
  const end = state.end + entries.length
  effects.push(send(from, { kind: 'stored', term, round, end, isBehind: end < message.end }))
  return after(effects, trim<Entry>({ ...state, end }, message.trimmed))
}

function tick<Entry>(before: Replication): Step<Entry> {
  const state = { ...before, ticks: before.ticks + 1 }
  if (state.role.is === 'leader') return tickLeader(state, state.role)
  const rank = [...state.peers, state.witness].indexOf(state.self)
  return state.ticks >= SILENT_TICKS + rank * STAGGER_TICKS ? campaign(state, true) : only(state)
}

/** Handles a message of the present term, or a trial for a later one. */
function onMessage<Entry>(state: Replication, from: string, message: Message<Entry>): Step<Entry> {
  const { role } = state
  switch (message.kind) {
    case 'ask-vote':
      return answerCandidate(state, from, message)
    case 'vote':
      if (role.is !== 'candidate' || role.isTrial !== message.isTrial) return only(state)
      if (!role.isTrial) return lead(state)
      return message.term === state.term + 1 ? campaign(state, false) : only(state)
    case 'entries':
      return onEntries(state, from, message)
    case 'stored':
      return role.is === 'leader' ? onStored(state, role, from, message) : only(state)
    case 'take-over':
      return campaign(state, false)
    case 'outdated':
      return only(state)
  }
}

function receive<Entry>(state: Replication, from: string, message: Message<Entry>): Step<Entry> {
  const isTrial = 'isTrial' in message && message.isTrial
  if (message.term < state.term || (isTrial && message.term === state.term)) {
    const isRequest = message.kind === 'entries' || message.kind === 'ask-vote'
    return isRequest ? only(state, send(from, { kind: 'outdated', term: state.term })) : only(state)
  }
  if (message.term === state.term || isTrial) return onMessage(state, from, message)
  const later: Replication = { ...state, term: message.term, votedFor: null, role: WITHOUT_LEADER, ticks: 0 }
  const resigned: Effect<Entry>[] = state.role.is === 'leader' ? [{ do: 'resign' }] : []
  return after([...resigned, save(later)], onMessage(later, from, message))
}

function onTransfer(state: Replication, other: string): Replication {
  const { role } = state
  if (role.is !== 'leader') return leaderOf(state) === other ? { ...state, ticks: 0 } : state
  const others = { ...role.others, [other]: { ...(role.others[other] as Progress), silentTicks: 0 } }
  return { ...state, role: { ...role, others } }
}

export function replicate<Entry>(state: Replication, event: ReplicationEvent<Entry>): Step<Entry> {
  const { role } = state
  switch (event.kind) {
    case 'tick':
      return tick(state)
    case 'message':
      return receive(state, event.from, event.message)
    case 'transfer':
      return only(onTransfer(state, event.with))
    case 'append':
      return role.is === 'leader' ? append(state, role, event.entries) : only(state)
    case 'release':
      return only(role.is === 'leader' ? { ...state, role: { ...role, released: event.upTo } } : state)
  }
}
