/**
 * Data that was copied or rewound still has the subscriptions and the external source of its origin. Its first writer *detaches*
 * it: it stops this replication without contacting the other server, before any of it can start (docs/spec/cluster.md#copies).
 */

export type DataOrigin =
  /** A clone, a restore, a backtrack, or a promotion that may have lost commits. `id` is new for each of them. */
  | { readonly is: 'copy'; readonly id: string }
  /** A switchover: the data is complete and its former writer has stopped, so replication continues. */
  | { readonly is: 'switchover' }

/** The result of detaching a copy. */
export interface Detached {
  /** `DataOrigin.id` */
  readonly id: string
  /** Names each subscription or source that was stopped, for users. */
  readonly stopped: readonly string[]
}

/**
 * Instances of released versions refuse unknown settings, so the origin is sent as a parameter. Their engines ignore this one:
 * PostgreSQL because of the dot, and MySQL because of the prefix.
 */
const ORIGIN_PARAMETER = 'loose_borealis.origin'
const SWITCHOVER = 'switchover'

type Parameters = Readonly<Record<string, string>>

export const originParameter = (origin: DataOrigin): Parameters => ({
  [ORIGIN_PARAMETER]: origin.is === 'copy' ? origin.id : SWITCHOVER,
})

/** Separates the origin from the parameters of the engine. */
export function splitOrigin({ [ORIGIN_PARAMETER]: id, ...parameters }: Parameters): {
  readonly parameters: Parameters
  readonly origin?: DataOrigin
} {
  if (id === undefined) return { parameters }
  return { parameters, origin: id === SWITCHOVER ? { is: 'switchover' } : { is: 'copy', id } }
}

/** The result is part of each report and of an event. */
const LISTED_MAX = 20
const NAME_CHARS_MAX = 400

/** Limits the list, and replaces control characters in names that users have chosen. */
export function listStopped(all: readonly string[]): string[] {
  const listed =
    all.length > LISTED_MAX ? [...all.slice(0, LISTED_MAX - 1), `${all.length - LISTED_MAX + 1} more`] : all
  return listed.map((each) => each.slice(0, NAME_CHARS_MAX).replace(/\p{Cc}/gu, '?'))
}

/** Reads the result from a report or a file. @returns undefined if it is missing or malformed */
export function readDetached(raw: unknown): Detached | undefined {
  const { id, stopped } = (raw ?? {}) as Partial<Record<keyof Detached, unknown>>
  if (typeof id !== 'string' || !Array.isArray(stopped)) return undefined
  return { id, stopped: listStopped(stopped.map(String)) }
}
