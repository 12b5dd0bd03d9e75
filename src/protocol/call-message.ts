/** Encodes CALL and RESULT (`message.ts`), and the binary attachments of calls. `calls.ts` lists the methods. */

import { isErrorCode, VolumeError } from './errors.ts'
import { type Lsn, lsn, readU64, writeU64 } from './lsn.ts'
import { MessageType, requireBytes, requireWholeEntries, viewOf } from './message.ts'

const EMPTY = new Uint8Array(0)
const decoder = new TextDecoder('utf-8', { fatal: true })

export interface Call {
  readonly request: number
  readonly method: string
  readonly argument: unknown
  readonly attachment: Uint8Array
  /** The signature of a `SignedCall` (`storage/node/call-signature.ts`). */
  readonly proof?: string
}

export interface Result {
  readonly request: number
  readonly outcome: { readonly value: unknown } | { readonly error: VolumeError }
  readonly attachment: Uint8Array
}

function encodeJson(type: number, request: number, value: unknown, attachment: Uint8Array): Uint8Array[] {
  const json = JSON.stringify(value)
  const jsonBytes = Buffer.byteLength(json)
  // Comes from Node's pool, which is several times faster than a new buffer. Every byte is written.
  const pooled = Buffer.allocUnsafe(9 + jsonBytes)
  pooled[0] = type
  pooled.writeUInt32LE(request >>> 0, 1)
  pooled.writeUInt32LE(jsonBytes, 5)
  pooled.write(json, 9)
  const head = new Uint8Array(pooled.buffer, pooled.byteOffset, pooled.length)
  return attachment.length === 0 ? [head] : [head, attachment]
}

function decodeJson(body: Uint8Array): { request: number; value: unknown; attachment: Uint8Array } {
  requireBytes(body, 8, 'call')
  const view = viewOf(body)
  const end = 8 + view.getUint32(4, true)
  requireBytes(body, end, 'call')
  try {
    const value: unknown = JSON.parse(decoder.decode(body.subarray(8, end)))
    return { request: view.getUint32(0, true), value, attachment: body.subarray(end) }
  } catch (cause) {
    throw new VolumeError('BadRequest', 'the call is not valid JSON', { cause })
  }
}

export const encodeCall = (
  request: number,
  method: string,
  argument: unknown,
  attachment: Uint8Array = EMPTY,
  proof?: string,
): Uint8Array[] => encodeJson(MessageType.CALL, request, { method, argument, proof }, attachment)

export function decodeCall(body: Uint8Array): Call {
  const { request, value, attachment } = decodeJson(body)
  if (typeof value !== 'object' || value === null || !('method' in value) || typeof value.method !== 'string') {
    throw new VolumeError('BadRequest', 'the call has no method')
  }
  const call = { request, method: value.method, argument: 'argument' in value ? value.argument : undefined, attachment }
  return 'proof' in value && typeof value.proof === 'string' ? { ...call, proof: value.proof } : call
}

export const encodeResult = (request: number, value: unknown, attachment: Uint8Array = EMPTY): Uint8Array[] =>
  encodeJson(MessageType.RESULT, request, { value }, attachment)

export const encodeFailure = (request: number, error: VolumeError): Uint8Array[] =>
  encodeJson(MessageType.RESULT, request, { error: { code: error.code, message: error.message } }, EMPTY)

export function decodeResult(body: Uint8Array): Result {
  const { request, value, attachment } = decodeJson(body)
  if (typeof value !== 'object' || value === null) throw new VolumeError('BadRequest', 'a result has no content')
  if ('error' in value) {
    const error = value.error as { code?: unknown; message?: unknown } | null
    if (typeof error !== 'object' || error === null) throw new VolumeError('BadRequest', 'an error has no content')
    const code = typeof error.code === 'string' && isErrorCode(error.code) ? error.code : 'Invariant'
    return { request, outcome: { error: new VolumeError(code, String(error.message)) }, attachment }
  }
  return { request, outcome: { value: 'value' in value ? value.value : undefined }, attachment }
}

// ---------------------------------------------------------------- record summaries, for recovery

/** A record without its content, as `summaries` returns it: enough to follow the links between records. */
export interface RecordSummary {
  readonly lsn: Lsn
  readonly prevVolume: Lsn
  readonly toCpl: number
}

const SUMMARY_BYTES = 20

export function encodeSummaries(summaries: readonly RecordSummary[]): Uint8Array {
  const bytes = new Uint8Array(summaries.length * SUMMARY_BYTES)
  const view = viewOf(bytes)
  summaries.forEach((summary, i) => {
    writeU64(view, i * SUMMARY_BYTES, summary.lsn)
    writeU64(view, i * SUMMARY_BYTES + 8, summary.prevVolume)
    view.setUint32(i * SUMMARY_BYTES + 16, summary.toCpl, true)
  })
  return bytes
}

export function decodeSummaries(bytes: Uint8Array): RecordSummary[] {
  const view = viewOf(bytes)
  const summaries: RecordSummary[] = []
  requireWholeEntries(bytes.length, SUMMARY_BYTES, 'summary')
  for (let offset = 0; offset < bytes.length; offset += SUMMARY_BYTES) {
    summaries.push({
      lsn: lsn(readU64(view, offset)),
      prevVolume: lsn(readU64(view, offset + 8)),
      toCpl: view.getUint32(offset + 16, true),
    })
  }
  return summaries
}

// ---------------------------------------------------------------- block digests, for checks

/** Version and crc32 of a block that is not all zeros, as `digest` returns it. */
export interface BlockDigest {
  readonly block: number
  readonly lsn: Lsn
  readonly crc: number
}

const DIGEST_BYTES = 16

export function encodeDigests(digests: readonly BlockDigest[]): Uint8Array {
  const bytes = new Uint8Array(digests.length * DIGEST_BYTES)
  const view = viewOf(bytes)
  digests.forEach(({ block, lsn, crc }, i) => {
    view.setUint32(i * DIGEST_BYTES, block, true)
    writeU64(view, i * DIGEST_BYTES + 4, lsn)
    view.setUint32(i * DIGEST_BYTES + 12, crc, true)
  })
  return bytes
}

export function decodeDigests(bytes: Uint8Array): BlockDigest[] {
  const view = viewOf(bytes)
  const digests: BlockDigest[] = []
  requireWholeEntries(bytes.length, DIGEST_BYTES, 'digest')
  for (let offset = 0; offset < bytes.length; offset += DIGEST_BYTES) {
    digests.push({
      block: view.getUint32(offset, true),
      lsn: lsn(readU64(view, offset + 4)),
      crc: view.getUint32(offset + 12, true),
    })
  }
  return digests
}

export function encodeBlockNumbers(blocks: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(blocks.length * 4)
  const view = viewOf(bytes)
  blocks.forEach((block, i) => void view.setUint32(i * 4, block, true))
  return bytes
}

export function decodeBlockNumbers(bytes: Uint8Array): number[] {
  requireWholeEntries(bytes.length, 4, 'block number')
  const view = viewOf(bytes)
  return Array.from({ length: bytes.length / 4 }, (_, i) => view.getUint32(i * 4, true))
}
