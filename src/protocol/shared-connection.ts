/**
 * Messages with which the nodes of one thread share a connection. A frame then reaches all of them with one system call
 * and one wake-up, and so do their acknowledgements.
 *
 *   SEAT    client -> node   no body: asks where the node runs. Nodes of older versions ignore it
 *   SEAT    node -> client   u8 the node's seat (its index in the thread), 16 bytes that identify this run of the thread
 *   SHARED  client -> node   u8 a bit for each seat, then a message for the nodes at those seats
 *   SHARED  node -> client   u8 the bit of one seat, then a message from the node at that seat
 *
 * A client must ask for the seat before it sends SHARED. Answers return on the connection of their request, and those of the node
 * that has accepted the connection are not wrapped.
 */
import { VolumeError } from './errors.ts'
import { MessageType } from './message.ts'

/** Further nodes of a thread have no seat. */
export const SEATS_MAX = 8
export const THREAD_ID_BYTES = 16

export interface Seat {
  readonly thread: string
  readonly index: number
}

export interface SharedMessage {
  /** A bit for each seat. */
  readonly seats: number
  readonly type: number
  readonly body: Uint8Array
}

export const SEAT_REQUEST: Uint8Array = Uint8Array.of(MessageType.SEAT)

export const encodeSeat = (threadId: Uint8Array, index: number): Uint8Array =>
  Uint8Array.of(MessageType.SEAT, index, ...threadId)

/** @throws VolumeError `BadRequest` */
export function decodeSeat(body: Uint8Array): Seat {
  const index = body[0] ?? SEATS_MAX
  if (body.length !== 1 + THREAD_ID_BYTES || index >= SEATS_MAX)
    throw new VolumeError('BadRequest', `SEAT must have a seat below ${SEATS_MAX} and ${THREAD_ID_BYTES} more bytes`)
  return { index, thread: body.subarray(1).join() }
}

const HEADERS = Array.from({ length: 1 << SEATS_MAX }, (_, seats) => Uint8Array.of(MessageType.SHARED, seats))

/** @param seats a bit for each seat */
export const encodeShared = (seats: number, message: readonly Uint8Array[]): Uint8Array[] => [
  HEADERS[seats] as Uint8Array,
  ...message,
]

/** The inner `body` is a view. Undefined if there is no inner message: like all malformed messages, it counts as lost. */
export function decodeShared(body: Uint8Array): SharedMessage | undefined {
  if (body.length < 2) return undefined
  return { seats: body[0] as number, type: body[1] as number, body: body.subarray(2) }
}
