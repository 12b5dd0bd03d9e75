/**
 * Messages between storage nodes, writers and readers. A message is a type byte and a body, little endian; `framing.ts`
 * adds the length. Messages are independent of each other: the network may lose, repeat and reorder them.
 *
 *   APPEND  writer -> node   records of one group, the same bytes to all its members
 *   ACK     node -> writer   the segment's SCL, or why it refused
 *   READ    any -> node      requests neighbouring blocks at a read point
 *   PAGE    node -> any      the first block and its version, or why the node refused
 *   PAGES   node -> any      several of the requested blocks (`pages.ts`)
 *   VDL     writer -> node   the durable point of the volume, and the last record up to it of each changed group
 *   CALL    any -> node      all rare requests (`call-message.ts`): a method, JSON and an attachment
 *   RESULT  node -> any      the result of a CALL
 *   SEAT, SHARED             let the nodes of a thread share a connection (`shared-connection.ts`)
 */

import { type ErrorCode, VolumeError } from './errors.ts'
import { type GroupIndex, groupIndex, type Lsn, lsn, readU64, type VolumeId, volumeId, writeU64 } from './lsn.ts'
import { crc32 } from './real-crc32.ts'

export const MessageType = {
  APPEND: 1,
  ACK: 2,
  READ: 3,
  PAGE: 4,
  VDL: 5,
  CALL: 6,
  RESULT: 7,
  PAGES: 8,
  SEAT: 9,
  SHARED: 10,
} as const

export const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** Encoded as their index, so new statuses are only added at the end. */
const STATUSES = [
  'Ok',
  'BadRequest',
  'NotFound',
  'AlreadyExists',
  'ReadPointTooOld',
  'ReadPointAhead',
  'Fenced',
  'StaleVolumeEpoch',
  'UnknownEpoch',
  'StaleMembership',
  'UnknownSegment',
  'SuspectSegment',
  'WrongIncarnation',
  'LogCollected',
  'DiskFull',
  'Conflict',
  'Unreachable',
  'TimedOut',
  'NoQuorum',
  'Closed',
  'LeaseExpired',
  'Corrupt',
  'UnsupportedFormat',
  'Invariant',
  'Overloaded',
  'KeyUnavailable',
] as const satisfies readonly ('Ok' | ErrorCode)[]

export type Status = 'Ok' | ErrorCode

function statusByte(status: Status): number {
  const index = (STATUSES as readonly Status[]).indexOf(status)
  if (index < 0) throw new VolumeError('Invariant', `status ${status} has no number`)
  return index
}

function statusOf(byte: number): Status {
  const status = STATUSES[byte]
  if (status === undefined) throw new VolumeError('Corrupt', `unknown status ${byte}`)
  return status
}

export function requireBytes(body: Uint8Array, bytes: number, what: string): void {
  if (body.length < bytes)
    throw new VolumeError('BadRequest', `${what} has ${body.length} bytes; ${bytes} are required`)
}

/** @throws VolumeError `BadRequest` when a list does not end with a whole entry */
export function requireWholeEntries(bytes: number, entryBytes: number, what: string): void {
  if (bytes % entryBytes !== 0) throw new VolumeError('BadRequest', `the last ${what} is incomplete`)
}

// ---------------------------------------------------------------- APPEND

export interface AppendHeader {
  readonly volume: VolumeId
  readonly group: GroupIndex
  readonly volumeEpoch: number
  readonly membershipEpoch: number
  /** The writer's durable point when it sent this. */
  readonly vdl: Lsn
  /** The last record of this group at or below `vdl`. */
  readonly groupPoint: Lsn
}

/** Length of an APPEND without its records, including the type byte. */
export const APPEND_HEADER_BYTES = 33

/** Writes the first 33 bytes of an APPEND. The records follow. */
export function writeAppendHeader(message: Uint8Array, view: DataView, header: AppendHeader): void {
  message[0] = MessageType.APPEND
  view.setUint32(1, header.volume, true)
  view.setUint32(5, header.group, true)
  view.setUint32(9, header.volumeEpoch, true)
  view.setUint32(13, header.membershipEpoch, true)
  writeU64(view, 17, header.vdl)
  writeU64(view, 25, header.groupPoint)
}

/** Decodes the body (without the type byte) of an APPEND; `records` is a view of it. */
export function decodeAppend(body: Uint8Array): AppendHeader & { readonly records: Uint8Array } {
  requireBytes(body, APPEND_HEADER_BYTES - 1, 'APPEND')
  const view = viewOf(body)
  return {
    volume: volumeId(view.getUint32(0, true)),
    group: groupIndex(view.getUint32(4, true)),
    volumeEpoch: view.getUint32(8, true),
    membershipEpoch: view.getUint32(12, true),
    vdl: lsn(readU64(view, 16)),
    groupPoint: lsn(readU64(view, 24)),
    records: body.subarray(APPEND_HEADER_BYTES - 1),
  }
}

// ---------------------------------------------------------------- ACK

export interface Ack {
  readonly volume: VolumeId
  readonly group: GroupIndex
  /** The node's current epochs, from which an outdated writer learns of newer ones. */
  readonly volumeEpoch: number
  readonly membershipEpoch: number
  /** Segment complete LSN: everything of the group up to here is durable on this node. */
  readonly scl: Lsn
  readonly status: Status
  /** The estimated time to apply the log that the node holds. Writers slow down when it grows. */
  readonly applyDelayMs: number
}

/** Reused, because creating a view of a new small array allocates memory outside of the heap. */
const ackBytes = new Uint8Array(30)
const ackView = viewOf(ackBytes)

export function encodeAck(ack: Ack): Uint8Array {
  const [message, view] = [ackBytes, ackView]
  message[0] = MessageType.ACK
  view.setUint32(1, ack.volume, true)
  view.setUint32(5, ack.group, true)
  view.setUint32(9, ack.volumeEpoch, true)
  view.setUint32(13, ack.membershipEpoch, true)
  writeU64(view, 17, ack.scl)
  message[25] = statusByte(ack.status)
  view.setUint32(26, ack.applyDelayMs, true)
  return message.slice()
}

export function decodeAck(body: Uint8Array): Ack {
  requireBytes(body, 29, 'ACK')
  const view = viewOf(body)
  return {
    volume: volumeId(view.getUint32(0, true)),
    group: groupIndex(view.getUint32(4, true)),
    volumeEpoch: view.getUint32(8, true),
    membershipEpoch: view.getUint32(12, true),
    scl: lsn(readU64(view, 16)),
    status: statusOf(body[24] as number),
    applyDelayMs: view.getUint32(25, true),
  }
}

// ---------------------------------------------------------------- READ and PAGE

export interface ReadRequest {
  readonly request: number
  readonly volume: VolumeId
  readonly group: GroupIndex
  readonly block: number
  /** The number of blocks from `block` on. The answer has at least the first one, and perhaps fewer than requested. */
  readonly count: number
  /** The writer's epoch, refused when it is stale. 0 in requests of readers, which may read an LSN under any epoch. */
  readonly volumeEpoch: number
  readonly membershipEpoch: number
  readonly readPoint: Lsn
  /** The last record of the group at or below the read point. Null when the caller does not know it. */
  readonly minScl: Lsn | null
  /** Asks for PAGES instead of a PAGE although `count` is 1. Nodes up to 0.3.0 ignore it. */
  readonly wantsPages?: true
}

/** Length of a READ of one block, without the type byte. */
const READ_BYTES = 40

/** A READ is encoded here and copied: a view of a new array would move that out of V8's heap, which takes a microsecond. */
const encodedRead = new Uint8Array(1 + READ_BYTES + 4)
const encodedReadView = new DataView(encodedRead.buffer)

/** Omits a count of 1 without `wantsPages`. Version 0.1.0 ignores counts: it answers each READ with one block. */
export function encodeRead(read: ReadRequest): Uint8Array {
  const [message, view] = [encodedRead, encodedReadView]
  message[0] = MessageType.READ
  view.setUint32(1, read.request, true)
  view.setUint32(5, read.volume, true)
  view.setUint32(9, read.group, true)
  view.setUint32(13, read.block, true)
  view.setUint32(17, read.volumeEpoch, true)
  view.setUint32(21, read.membershipEpoch, true)
  writeU64(view, 25, read.readPoint)
  writeU64(view, 33, read.minScl === null ? 0 : read.minScl + 1)
  view.setUint32(1 + READ_BYTES, read.count, true)
  return message.slice(0, read.count === 1 && !read.wantsPages ? 1 + READ_BYTES : message.length)
}

export function decodeRead(body: Uint8Array): ReadRequest {
  requireBytes(body, READ_BYTES, 'READ')
  const view = viewOf(body)
  const minScl = readU64(view, 32)
  const count = body.length < READ_BYTES + 4 ? undefined : view.getUint32(READ_BYTES, true)
  const read: { -readonly [Name in keyof ReadRequest]: ReadRequest[Name] } = {
    request: view.getUint32(0, true),
    volume: volumeId(view.getUint32(4, true)),
    group: groupIndex(view.getUint32(8, true)),
    block: view.getUint32(12, true),
    count: count ?? 1,
    volumeEpoch: view.getUint32(16, true),
    membershipEpoch: view.getUint32(20, true),
    readPoint: lsn(readU64(view, 24)),
    minScl: minScl === 0 ? null : lsn(minScl - 1),
  }
  if (count === 1) read.wantsPages = true
  return read
}

export interface Page {
  readonly request: number
  readonly status: Status
  /** The LSN of the block's last record at the read point; 0 when it was never written. */
  readonly version: Lsn
  /** The block, or nothing for a block of zeros. */
  readonly bytes: Uint8Array
}

/** Encodes a PAGE as header and block, so that the block is not copied. */
export function encodePage(page: Page): Uint8Array[] {
  const head = new Uint8Array(18)
  const view = viewOf(head)
  head[0] = MessageType.PAGE
  view.setUint32(1, page.request, true)
  head[5] = statusByte(page.status)
  writeU64(view, 6, page.version)
  view.setUint32(14, crc32(page.bytes), true)
  return page.bytes.length === 0 ? [head] : [head, page.bytes]
}

/** @throws VolumeError `Corrupt` when the block does not match its checksum. */
export function decodePage(body: Uint8Array): Page {
  requireBytes(body, 17, 'PAGE')
  const view = viewOf(body)
  const bytes = body.subarray(17)
  if (crc32(bytes) !== view.getUint32(13, true)) throw new VolumeError('Corrupt', 'a page was damaged in transit')
  return {
    request: view.getUint32(0, true),
    status: statusOf(body[4] as number),
    version: lsn(readU64(view, 5)),
    bytes,
  }
}

// ---------------------------------------------------------------- VDL

export interface VdlAnnouncement {
  readonly volume: VolumeId
  readonly volumeEpoch: number
  /** Announcements of an epoch are numbered. An incomplete one is valid only directly after its predecessor. */
  readonly sequence: number
  /** Whether `points` contains all groups, and not only those that changed since the previous announcement. */
  readonly complete: boolean
  readonly vdl: Lsn
  readonly points: readonly (readonly [GroupIndex, Lsn])[]
}

export function encodeVdl(announcement: VdlAnnouncement): Uint8Array {
  const message = new Uint8Array(22 + 12 * announcement.points.length)
  const view = viewOf(message)
  message[0] = MessageType.VDL
  view.setUint32(1, announcement.volume, true)
  view.setUint32(5, announcement.volumeEpoch, true)
  view.setUint32(9, announcement.sequence, true)
  message[13] = announcement.complete ? 1 : 0
  writeU64(view, 14, announcement.vdl)
  let offset = 22
  for (const [group, point] of announcement.points) {
    view.setUint32(offset, group, true)
    writeU64(view, offset + 4, point)
    offset += 12
  }
  return message
}

export function decodeVdl(body: Uint8Array): VdlAnnouncement {
  requireBytes(body, 21, 'VDL')
  const view = viewOf(body)
  const points: (readonly [GroupIndex, Lsn])[] = []
  requireWholeEntries(body.length - 21, 12, 'point')
  for (let offset = 21; offset < body.length; offset += 12) {
    points.push([groupIndex(view.getUint32(offset, true)), lsn(readU64(view, offset + 4))])
  }
  return {
    volume: volumeId(view.getUint32(0, true)),
    volumeEpoch: view.getUint32(4, true),
    sequence: view.getUint32(8, true),
    complete: body[12] === 1,
    vdl: lsn(readU64(view, 13)),
    points,
  }
}
