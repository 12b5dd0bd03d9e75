/** Chooses the server for a statement, and what a reader has to wait for. Pure, and the same for all engines. */
import type { Consistency, EndpointMode, ServerRole } from '../interface/pool-protocol.ts'

export interface RoutingState {
  readonly mode: EndpointMode
  readonly consistency: Consistency
  /**
   * The server that the session cannot leave: because of a pin, a transaction on the writer, or a read-only
   * transaction that has taken its one snapshot.
   */
  readonly boundTo: ServerRole | undefined
  readonly hasReader: boolean
}

/** @returns `by-statement`: a statement that is known to read goes to a reader, and any other to the writer */
export function route({ mode, consistency, boundTo, hasReader }: RoutingState): ServerRole | 'by-statement' {
  if (boundTo !== undefined) return boundTo
  if (mode === 'read-write') return 'writer'
  if (mode === 'read-only' || consistency === 'off') return 'reader'
  return hasReader ? 'by-statement' : 'writer'
}

/**
 * Returns whether a read needs the writer's current position, for which its reader then waits.
 * @param hasWritten whether the session has used the writer since it last asked for a position
 */
export const needsWriterPosition = (consistency: Consistency, hasWritten: boolean): boolean =>
  consistency === 'global' || (consistency === 'session' && hasWritten)

/** A read goes to the writer if its reader has not caught up after this time. Readers usually lag by less than 20 ms. */
export const READER_WAIT_MS_MAX = 1000
