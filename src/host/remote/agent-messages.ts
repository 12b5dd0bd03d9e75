/**
 * The messages that a region and the agent of another host send each other: lines of JSON over TLS. The region sends numbered
 * requests; the agent sends an answer to each, and events. Empty lines show that the other end is alive.
 */
import type { TLSSocket } from 'node:tls'
import type { HostOperation, Takes } from '../interface/host-agent.ts'
import type { EventMessage } from './event-message.ts'

export interface PeerCredentials {
  /** PEM */
  readonly certificate: string
  readonly key: string
  /** The certificate of the authority that signed the certificates of both ends. */
  readonly authorityCertificate: string
}

export interface RequestMessage<O extends HostOperation = HostOperation> {
  readonly id: number
  readonly operation: O
  readonly argument: Takes<O>
}

export type AgentMessage =
  | { readonly id: number; readonly answer: unknown }
  /** `name`: of the error's class, such as `AddressInUse`. */
  | { readonly id: number; readonly error: { readonly name: string; readonly message: string } }
  | EventMessage

/** A part of a log file has up to 1 MiB, and becomes a third longer in base64. */
export const LINE_CHARS_MAX = 4 << 20
export const KEEP_ALIVE_MS = 5000
/** Several empty lines may be late on a busy machine. */
export const IDLE_MS_MAX = 30_000

/** Destroys a connection on which nothing arrives. What is sent does not count: the other end may be gone. */
export function endWhenIdle(socket: TLSSocket, idleMsMax: number): void {
  const timer = setTimeout(() => socket.destroy(), idleMsMax).unref()
  socket.on('data', () => timer.refresh())
  socket.once('close', () => clearTimeout(timer))
}
