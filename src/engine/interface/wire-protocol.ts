/** The parts of an engine's client protocol that code for all engines uses. Each engine implements them in its `wire/` directory. */
import type { Socket } from 'node:net'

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

/** Changes a part of a response on its way to the client. `part` is only valid during the call. */
export type ResponseFilter = (part: Buffer) => Buffer

/**
 * Sends a command in a client's session, through the hooks after the caller's. The client gets the response without its last message.
 * @param filter default: that of the hook which has sent the caller's command
 * @returns the last message; empty for a command without a response
 * @throws Error if the session ends before
 */
export type SendCommand = (command: Buffer, filter?: ResponseFilter) => Promise<Buffer>

/** Handles a command; later ones wait meanwhile. @returns the last message for the client @throws Error to end the session */
export type CommandHandler = (command: Buffer, send: SendCommand) => Promise<Buffer>

/** Inspects each command of a client that has logged in. @returns undefined to pass it on */
export type CommandHook<Command> = (command: Command) => CommandHandler | undefined

/** A client whose login has reached its server. */
export interface ProxiedLogin<Command> {
  readonly client: Socket
  readonly server: Socket
  readonly exchange: Exchange
  /** Longer commands bypass the hooks. */
  readonly commandBytesMax: number
  /** Decodes a command once for all hooks. The result must not refer to `bytes`. */
  decode(bytes: Buffer, start: number, end: number): Command
  readonly hooks: readonly CommandHook<Command>[]
}

/** Runs a session until one of its connections closes. */
export type StartSession = <Command>(login: ProxiedLogin<Command>) => void
