/** Reads the orders and reports of the members of a multi-master cluster. */
import type { GroupCommand, GroupOrder, GroupReport, ViewMember } from '../../engine/interface/writer-group.ts'
import { fields, integer, list, oneOf, record, text } from '../../system/text/json-fields.ts'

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
