/**
 * Plans the next step of one region for a global cluster: a pure function of the region's copy of the record, the state of its
 * cluster and the time (docs/spec/global.md#global-clusters). A step either changes the record or acts on the cluster. An action
 * follows only from a stored record and can be repeated, so a region that was killed continues where it stopped.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  type Continuation,
  type GlobalMember,
  type GlobalRecord,
  type Handover,
  isRemoved,
  isSameTerm,
  type MemberFacts,
  type MemberRole,
  memberIn,
  type Position,
  primaryOf,
  secondariesOf,
  type TermId,
  termId,
} from '../../records/global/global-records.ts'
import { nextTerm, withMember, withoutMember } from './changes.ts'

export type ClusterData =
  /** The cluster was deleted. */
  | { readonly is: 'absent' }
  /** The writer runs, or may be started. */
  | { readonly is: 'writable' }
  /** The cluster applies the changes of a term's primary, or waits for them. `hasData`: it has a complete copy. */
  | { readonly is: 'following'; readonly term: TermId; readonly hasData: boolean }
  /** The data does not change. `applied`: the position in the source's history; null unless it was following. */
  | { readonly is: 'stopped'; readonly end: Position; readonly applied: Position | null }
  /** An action has begun, and has not finished. */
  | { readonly is: 'changing' }

/** A secondary as the primary's region sees it. */
export interface SecondaryProgress {
  readonly lagMs: number
  /** Whether it has durably applied everything up to the `end` of the stopped primary. */
  readonly hasEverything: boolean
}

export interface MemberObservation {
  readonly region: string
  readonly nowMs: number
  readonly data: ClusterData
  /** undefined if the cluster is absent. */
  readonly facts: MemberFacts | undefined
  /** The connected secondaries with a complete copy, by id. */
  readonly secondaries: ReadonlyMap<string, SecondaryProgress>
}

/** The meaning of a change of the record. */
export type Milestone =
  | { readonly is: 'facts-changed' | 'draining' | 'handed-over' | 'promoting' | 'promoted' | 'deposed' }
  | { readonly is: 'following' | 'removed' | 'released' }
  | { readonly is: 'cancelled'; readonly reason: string }

export type MemberAction =
  /** Ends writing or following. Leads to `stopped`. */
  | { readonly do: 'stop' }
  /** Lets a stopped cluster write. Leads to `writable`. */
  | { readonly do: 'open' }
  /** Leads to `following`. A former primary keeps what it wrote after `continuation.from` in a branch. */
  | { readonly do: 'follow'; readonly term: TermId; readonly continuation: Continuation | null }

export type MemberStep =
  | { readonly do: 'record'; readonly record: GlobalRecord; readonly milestone: Milestone }
  | MemberAction
  /** `for`: null if everything is as it should be. */
  | { readonly do: 'wait'; readonly for: string | null }

/** Writes stop only when the target is this close, as they stay interrupted until it has the rest. */
export const HANDOVER_LAG_MS_MAX = 2000
/** A target that does not get that close in this time cannot keep up with the load. */
export const CATCH_UP_MS_MAX = 120_000
/** Long enough for a writer's last checkpoint on a slow disk. Then the old primary writes again. */
export const DRAIN_MS_MAX = 60_000
/** The time for which other secondaries can delay a switchover. One that misses the end needs a complete copy. */
export const OTHERS_DRAIN_MS_MAX = 5000

type Role<Is> = Extract<MemberRole, { is: Is }>

const wait = (what: string | null): MemberStep => ({ do: 'wait', for: what })
const record = (next: GlobalRecord, milestone: Milestone): MemberStep => ({ do: 'record', record: next, milestone })
const become = (global: GlobalRecord, self: GlobalMember, role: MemberRole, milestone: Milestone): MemberStep =>
  record(withMember(global, self, { role }), milestone)

function planHandover(
  global: GlobalRecord,
  self: GlobalMember,
  role: Role<'primary'>,
  { step, to, sinceMs }: Handover,
  { data, secondaries, nowMs }: MemberObservation,
): MemberStep {
  const { term, start } = role
  const cancel = (reason: string) => become(global, self, { is: 'primary', term, start }, { is: 'cancelled', reason })
  const target = secondariesOf(global).find(({ id }) => id === to)
  if (target === undefined) return cancel('the target was removed from the global cluster')
  const name = target.facts.cluster
  const elapsedMs = nowMs - sinceMs
  if (step === 'catching-up') {
    if (data.is !== 'writable') return { do: 'open' }
    const handover = { step: 'draining', to, sinceMs: nowMs } as const
    if ((secondaries.get(to)?.lagMs ?? Number.POSITIVE_INFINITY) <= HANDOVER_LAG_MS_MAX)
      return become(global, self, { ...role, handover }, { is: 'draining' })
    return elapsedMs > CATCH_UP_MS_MAX ? cancel(`${name} did not catch up`) : wait(`${name} to catch up`)
  }
  if (data.is === 'stopped' && secondaries.get(to)?.hasEverything === true) {
    if (elapsedMs < OTHERS_DRAIN_MS_MAX && secondaries.values().some(({ hasEverything }) => !hasEverything))
      return wait('the other secondary clusters to apply the last changes')
    // From here on the switchover cannot be cancelled: the target may write as soon as it learns of the term.
    const next = { ...global, term: nextTerm(global, to, 'switchover') }
    return become(next, self, { is: 'demoted', term }, { is: 'handed-over' })
  }
  if (elapsedMs > DRAIN_MS_MAX) return cancel(`${name} did not confirm the last changes`)
  return data.is === 'stopped' ? wait(`${name} to apply the last changes`) : { do: 'stop' }
}

function planPrimary(global: GlobalRecord, self: GlobalMember, role: Role<'primary'>, seen: MemberObservation) {
  if (!isSameTerm(role.term, global.term))
    return become(global, self, { is: 'demoted', term: role.term }, { is: 'deposed' })
  if (role.handover !== undefined) return planHandover(global, self, role, role.handover, seen)
  return seen.data.is === 'writable' ? wait(null) : ({ do: 'open' } as const)
}

/** Records where the term starts, before anything is written in it. @param previous the term of the member's data */
function planTermStart(global: GlobalRecord, self: GlobalMember, previous: TermId, term: TermId, data: ClusterData) {
  if (data.is !== 'stopped') return { do: 'stop' } as const
  const from = previous.primary === self.id ? data.end : data.applied
  const start = from === null ? null : { previous, from, to: data.end }
  return become(global, self, { is: 'primary', term: termId(term), start }, { is: 'promoted' })
}

/** Follows the primary of the highest term, once that has said where its term starts. */
function planNewSource(global: GlobalRecord, self: GlobalMember): MemberStep {
  const primary = primaryOf(global)
  if (primary === undefined) return wait('a primary cluster')
  const { role, facts } = primary
  if (role.is !== 'primary' || !isSameTerm(role.term, global.term)) return wait(`${facts.cluster} to be promoted`)
  const { term, start } = role
  const continuation = start && isSameTerm(start.previous, self.role.term) ? { from: start.from, to: start.to } : null
  return become(global, self, { is: 'secondary', term, continuation }, { is: 'following' })
}

/**
 * Whether a member has data with which a failover can continue. A former primary that has recorded its next source is about to give
 * up its data, and would wait for ever for a copy from a primary that it has deposed itself.
 */
export const canTakeOver = ({ role }: GlobalMember, data: ClusterData): boolean =>
  data.is === 'following' ? data.hasData : data.is !== 'absent' && role.is !== 'secondary'

function planSecondary(global: GlobalRecord, self: GlobalMember, role: Role<'secondary'>, data: ClusterData) {
  const { term, continuation } = role
  // Even if that term is over: every later step assumes that the data belongs to it.
  if (data.is !== 'following' || !isSameTerm(data.term, term)) return { do: 'follow', term, continuation } as const
  if (global.term?.primary === self.id)
    return data.hasData ? become(global, self, { is: 'promoting', term }, { is: 'promoting' }) : wait('the base backup')
  return isSameTerm(term, global.term) ? wait(null) : planNewSource(global, self)
}

function planRole(global: GlobalRecord, self: GlobalMember, seen: MemberObservation): MemberStep {
  const { role } = self
  const { data } = seen
  if (role.is === 'primary') return planPrimary(global, self, role, seen)
  if (role.is === 'secondary') return planSecondary(global, self, role, data)
  if (global.term?.primary === self.id) return planTermStart(global, self, role.term, global.term, data)
  return data.is === 'stopped' ? planNewSource(global, self) : { do: 'stop' }
}

/** Makes the cluster of a removed member an ordinary one, with the data that it has. */
function planRelease(global: GlobalRecord, self: GlobalMember, data: ClusterData): MemberStep {
  if (data.is === 'stopped') return { do: 'open' }
  if (data.is === 'changing' || (data.is === 'following' && data.hasData)) return { do: 'stop' }
  return record({ ...global, members: global.members.filter(({ id }) => id !== self.id) }, { is: 'released' })
}

/** Cross-region replicas become ordinary clusters when their source is deleted. */
const hasLostSource = (global: GlobalRecord): boolean =>
  global.kind === 'replicas' && global.term !== null && isRemoved(global, global.term.primary)

export function planMember(global: GlobalRecord, seen: MemberObservation): MemberStep {
  const self = memberIn(global, seen.region)
  if (self === undefined) return wait(null)
  const { data, facts } = seen
  if (isRemoved(global, self.id)) return planRelease(global, self, data)
  if (data.is === 'absent' || hasLostSource(global))
    return record(withoutMember(global, self.id, seen.region), { is: 'removed' })
  if (facts !== undefined && !isDeepStrictEqual(facts, self.facts))
    return record(withMember(global, self, { facts }), { is: 'facts-changed' })
  return planRole(global, self, seen)
}
