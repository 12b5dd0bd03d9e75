/** Faults that users request by SQL (`aurora_inject_...`), and how an instance reports them to the control plane. */

/** `instance`: the engine. `dispatcher`: the file server, and so the whole instance. `node`: all of its processes at once. */
export const CRASHES = ['instance', 'dispatcher', 'node'] as const
export type Crash = (typeof CRASHES)[number]

export type RequestedFault =
  | { readonly kind: 'crash'; readonly what: Crash }
  | {
      readonly kind: 'replica-failure'
      readonly percent: number
      readonly seconds: number
      /** null: all readers */
      readonly replica: string | null
    }
  | { readonly kind: 'disk-failure'; readonly percent: number; readonly index: number; readonly seconds: number }
  | {
      readonly kind: 'disk-congestion'
      readonly percent: number
      /** The storage node, by the order of their names, from 0. */
      readonly index: number
      readonly seconds: number
      readonly msMin: number
      readonly msMax: number
    }

export interface FaultRequest {
  readonly id: string
  /** The session stops waiting for an answer at this time. */
  readonly untilMs: number
  readonly fault: RequestedFault
}

/** Fault injection: a reader does not apply changes of its writer. */
export interface ReplicationStall {
  /** The share of the time during which it stands still. */
  readonly percent: number
  readonly seconds: number
}
