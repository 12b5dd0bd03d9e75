/**
 * The interface between the control plane and the servers of a multi-master cluster, which form a *group* (docs/spec/multi-master.md).
 * The control plane decides, and sends each server an order. A server process belongs to at most one group in its life: it leaves
 * by ending.
 */
import { fields, integer, list, oneOf, record, text } from '../../system/json-fields.ts'

export type GroupOrder =
  /** Stay outside of any group. A server that is in one ends. */
  | { readonly do: 'stand-by' }
  /** Outside of a group: get the transactions of `position` from the server of another member. */
  | { readonly do: 'fetch'; readonly host: string; readonly port: number; readonly position: string }
  /** Begin a new group. */
  | { readonly do: 'found' }
  /** `seeds`: `GroupReport.address` of servers in the group. */
  | { readonly do: 'join'; readonly seeds: readonly string[] }
  /** Apply all that the group has committed, then accept writes. `isSettled`: all members have done so. */
  | { readonly do: 'write'; readonly isSettled: boolean }
  /** Commit nothing more, as another member changes the schema. */
  | { readonly do: 'pause' }
  /** All others have paused: apply their commits, then change the schema. */
  | { readonly do: 'write-alone'; readonly turn: number }

export interface GroupCommand {
  /** The only server process that may obey it. */
  readonly server: string
  /** The version of the group's record. A server ignores orders of a lower one than it has seen. */
  readonly version: number
  readonly order: GroupOrder
}

/** A server that the group counts as a member. */
export interface ViewMember {
  readonly server: string
  readonly isReachable: boolean
}

export interface GroupReport {
  /** Identifies the server process. */
  readonly server: string
  /** The address for the messages of the group. */
  readonly address: string
  /** Follows this order, and never returns to an earlier state. */
  readonly state: 'outside' | 'joining' | 'online'
  readonly view: readonly ViewMember[]
  /** The transactions that are durable in its volume. */
  readonly position: string
  /** The transactions of `position` that it can no longer send to others. */
  readonly purged: string
  /** The last order that it has received. */
  readonly command: GroupCommand | null
  /** Whether that order is carried out. */
  readonly isDone: boolean
  /** It has everything that the group had committed when the record got this version. */
  readonly caughtUpVersion: number
  /** The number of the turn that it needs, or has, to change the schema. */
  readonly turn: number | null
  /** Earlier processes of this run that ended while they joined, in a row. */
  readonly failedJoins: number
}

type Parameters = Readonly<Record<string, string>>

/** An engine's support for multi-master clusters. */
export interface MultiMasterSupport {
  /**
   * Returns the parameters of a member.
   * @param group a UUID, which the members' client certificates name @param slot from 1; no two members have the same
   */
  parameters(values: Parameters, group: string, slot: number): Parameters
  /** Whether a position has all transactions of another. */
  includes(position: string, other: string): boolean
}

/** As in Aurora. */
export const GROUP_MEMBERS_MAX = 4

const ORDERS = ['stand-by', 'fetch', 'found', 'join', 'write', 'pause', 'write-alone'] as const
const PORT_MAX = 65_535

function orderField(raw: unknown, path: string): GroupOrder {
  const given = record(raw, path)
  const what = oneOf(given.do, `${path}.do`, ORDERS)
  switch (what) {
    case 'fetch':
      return {
        do: what,
        host: text(given.host, `${path}.host`),
        port: integer(given.port, `${path}.port`, 1, PORT_MAX),
        position: text(given.position, `${path}.position`),
      }
    case 'join':
      return { do: what, seeds: list(given.seeds, `${path}.seeds`, text) }
    case 'write':
      return { do: what, isSettled: given.isSettled === true }
    case 'write-alone':
      return { do: what, turn: integer(given.turn, `${path}.turn`, 0) }
    default:
      return { do: what }
  }
}

/** @throws SystemError `InvalidField` */
export function groupCommandField(raw: unknown, path: string): GroupCommand {
  const { server, version, order } = fields(raw, path, ['server', 'version', 'order'])
  return {
    server: text(server, `${path}.server`),
    version: integer(version, `${path}.version`, 0),
    order: orderField(order, `${path}.order`),
  }
}

/** Reads a part of an instance's report. */
export function readGroupReport(raw: Readonly<Record<string, unknown>>): GroupReport {
  const textOf = (value: unknown): string => (typeof value === 'string' ? value : '')
  const numberOf = (value: unknown): number => (typeof value === 'number' ? value : 0)
  const view: readonly (Partial<ViewMember> | null)[] = Array.isArray(raw.view) ? raw.view : []
  return {
    ...{ server: textOf(raw.server), address: textOf(raw.address) },
    state: raw.state === 'outside' || raw.state === 'online' ? raw.state : 'joining',
    view: view.map((each) => ({ server: textOf(each?.server), isReachable: each?.isReachable === true })),
    ...{ position: textOf(raw.position), purged: textOf(raw.purged) },
    // It is only compared with commands of the control plane.
    command: (raw.command ?? null) as GroupCommand | null,
    isDone: raw.isDone === true,
    caughtUpVersion: numberOf(raw.caughtUpVersion),
    turn: typeof raw.turn === 'number' ? raw.turn : null,
    failedJoins: numberOf(raw.failedJoins),
  }
}

/** Orders are compared as texts, so their fields must be in the order of the type. */
export const isSameCommand = (a: GroupCommand | null, b: GroupCommand | null): boolean =>
  JSON.stringify(a) === JSON.stringify(b)

/** Whether the control plane has to look at a member at once. Positions change all the time, and count only outside of a group. */
export function groupReportHasChanged(before: GroupReport | null = null, now: GroupReport | null = null): boolean {
  const essence = (report: GroupReport | null): string =>
    JSON.stringify(report === null || report.state === 'outside' ? report : { ...report, position: '', purged: '' })
  return before !== now && essence(before) !== essence(now)
}
