/** Two protocols with the input as a document: AWS JSON names the operation in a header, Smithy RPC v2 with CBOR in the path. */
import { cbor, dateToTag } from '@smithy/core/cbor'
import { decodeUserText } from '../../system/text/user-text.ts'
import { withPlainPolicies } from '../calls/policy-members.ts'
import type { HttpResponse, RequestContext } from '../calls/service.ts'
import { ApiError, malformed } from '../errors/api-error.ts'
import type { OperationShape } from '../query/shapes.ts'
import type { ReceivedRequest } from '../signature/verify.ts'
import { checkValueCount, countCborValues, outlineJson } from './document-size.ts'
import { readDocument, type ScalarFormat, writeDocument } from './rpc-document.ts'

interface Codec {
  readonly contentType: string
  readonly headers: Readonly<Record<string, string>>
  countValues(bytes: Uint8Array): number
  decode(bytes: Uint8Array): unknown
  encode(value: object): string | Uint8Array
}

export const JSON_SCALARS: ScalarFormat = {
  time: (date) => date.getTime() / 1000,
  bytes: (bytes) => Buffer.from(bytes).toString('base64'),
}

const jsonCodec = (version: '1.0' | '1.1'): Codec => ({
  contentType: `application/x-amz-json-${version}`,
  headers: {},
  countValues: (bytes) => outlineJson(decodeUserText(bytes)).values,
  decode: (bytes) => JSON.parse(decodeUserText(bytes)),
  encode: (value) => JSON.stringify(writeDocument(value, JSON_SCALARS)),
})

const JSON_1_0 = jsonCodec('1.0')
const JSON_1_1 = jsonCodec('1.1')

const CBOR_SCALARS: ScalarFormat = { time: dateToTag, bytes: (bytes) => bytes }

const CBOR_CODEC: Codec = {
  contentType: 'application/cbor',
  headers: { 'smithy-protocol': 'rpc-v2-cbor' },
  countValues: countCborValues,
  decode: (bytes) => cbor.deserialize(bytes),
  // Copied, because the library reuses its buffer.
  encode: (value) => Buffer.from(cbor.serialize(writeDocument(value, CBOR_SCALARS))),
}

export interface RpcRequest {
  readonly codec: Codec
  readonly operation: string
}

/** @returns undefined when the request uses neither protocol */
export function parseRpcRequest({ url, headers }: ReceivedRequest, service: string): RpcRequest | undefined {
  const target = headers['x-amz-target']
  if (typeof target === 'string') {
    const [name, operation = ''] = target.split('.')
    const codec = headers['content-type']?.includes('json-1.1') ? JSON_1_1 : JSON_1_0
    return name === service ? { codec, operation } : undefined
  }
  const path = new URL(url, 'http://host').pathname
  const [, name, operation = ''] = /^\/service\/([^/]+)\/operation\/([^/]+)$/.exec(path) ?? []
  return headers['smithy-protocol'] === 'rpc-v2-cbor' && name === service ? { codec: CBOR_CODEC, operation } : undefined
}

const answer = ({ contentType, headers, encode }: Codec, status: number, value: object): HttpResponse => ({
  status,
  contentType,
  headers,
  body: encode(value),
})

export async function respondToRpc(
  { codec, operation }: RpcRequest,
  shapes: ReadonlyMap<string, OperationShape>,
  { body }: ReceivedRequest,
  { onCall }: Pick<RequestContext, 'onCall'>,
  run: (operation: string, input: Readonly<Record<string, unknown>>) => Promise<object | undefined>,
): Promise<HttpResponse> {
  const shape = shapes.get(operation)
  if (shape === undefined) throw new ApiError('InvalidAction', 400, `There is no operation ${operation.slice(0, 128)}.`)
  const input = withPlainPolicies(readDocument(shape.input, decoded(codec, body)))
  onCall({ shape, input })
  return answer(codec, 200, { ...(await run(operation, input)) })
}

function decoded(codec: Codec, body: Uint8Array): unknown {
  if (body.length === 0) return {}
  checkValueCount(codec.countValues(body))
  try {
    return codec.decode(body)
  } catch {
    throw malformed(`The body is not a valid document of type ${codec.contentType}.`)
  }
}

export function respondWithRpcError({ codec }: RpcRequest, { code, status, message }: ApiError): HttpResponse {
  const refused = answer(codec, status, { __type: code, message })
  // For clients that expect the error codes of the query protocol.
  return {
    ...refused,
    headers: { ...refused.headers, 'x-amzn-query-error': `${code};${status < 500 ? 'Sender' : 'Receiver'}` },
  }
}
