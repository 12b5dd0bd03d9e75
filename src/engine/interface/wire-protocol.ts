/** The parts of an engine's client protocol that code for all engines uses. Each engine implements them in its `wire/` directory. */

/**
 * `busy`: a response is outstanding. `copying`: the server waits for the client's data, as in `COPY FROM STDIN`.
 * `failed`: the server refuses statements, after a failed login or in an aborted transaction.
 */
export type ExchangeState = 'idle' | 'in-transaction' | 'failed' | 'busy' | 'copying'

/**
 * Tracks the commands and responses of one connection. Pure, and on the hot path: it copies nothing, allocates nothing for a
 * row, and keeps no reference to `bytes`, which the caller may overwrite afterwards.
 *
 * Both directions consume bytes from `start` and return the offset at which they stopped. The consumed bytes can be passed on.
 * The caller presents the rest again: at once if any were consumed, otherwise with more bytes or when the state has changed.
 * Both throw a `RangeError` for bytes that violate the protocol.
 */
export interface Exchange {
  readonly state: ExchangeState
  /**
   * Measures the message at `start` without consuming it.
   * @returns its size with the header, if it begins a command that can be sent now; otherwise 0, also for an incomplete header
   */
  commandBytes(bytes: Buffer, start: number, end: number): number
  /** Consumes at most one message, or a part of it. A command that has to wait for an earlier response is not consumed. */
  fromClient(bytes: Buffer, start: number, end: number): number
  /** Consumes messages up to the end of a response. Rows are consumed in any pieces, and a response's last message only whole. */
  fromServer(bytes: Buffer, start: number, end: number): number
  /** The size of the response's last message if the latest `fromServer` stopped behind it; otherwise 0. */
  readonly lastMessageBytes: number
}
