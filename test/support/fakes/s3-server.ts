/**
 * A strict S3 service in memory, on a free port of this machine: it verifies signatures and conditions, returns short pages, and
 * can misbehave as real services do.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { verifyRequest } from '../../../src/api/signature/verify.ts'

export const S3_CREDENTIALS = { accessKeyId: 'AKIATEST', secretAccessKey: 'test-secret' }
export const S3_REGION = 'test-1'
const BUCKET = 'backups'
/** Small, so that tests have several pages. */
const PAGE_KEYS = 3

/** Answers without an effect: of a service that is overloaded, and of a proxy in front of one that restarts. */
const FAULT_ANSWERS = {
  busy: [503, 'application/xml', '<Error><Code>SlowDown</Code></Error>'],
  'no bucket': [404, 'application/xml', '<Error><Code>NoSuchBucket</Code></Error>'],
  'empty 404': [404, 'text/plain', ''],
  'text 404': [404, 'text/plain', '404 page not found'],
  'page 404': [404, 'text/html', '<html><body><h1>404 Not Found</h1><hr>NoSuchKey</body></html>'],
  'page 200': [200, 'text/html', '<html><body>Back in a minute</body></html>'],
} as const

/**
 * `lost`: the request takes effect, but the answer does not arrive. `cut`: only a part of the answer arrives. `stalled`: the same, and
 * the connection stays open.
 */
export type S3Fault = keyof typeof FAULT_ANSWERS | 'lost' | 'cut' | 'stalled'

interface S3Request {
  readonly method: string
  readonly query: URLSearchParams
  readonly headers: IncomingMessage['headers']
}

type Refusal = readonly [status: number, code: string]

const hasSdkChecksum = ({ headers }: S3Request): boolean =>
  Object.keys(headers).some((name) => /^x-amz-(?:checksum-|sdk-checksum-|trailer)/.test(name))

/** What real services and buckets refuse. */
export const S3_SERVICES = {
  'Amazon S3': () => undefined,
  'Backblaze B2': (request) => {
    if (request.method === 'PUT' && 'if-none-match' in request.headers) return [501, 'NotImplemented']
    return hasSdkChecksum(request) ? [400, 'InvalidArgument'] : undefined
  },
  'a bucket with Object Lock': (request) =>
    request.method === 'PUT' && !('content-md5' in request.headers) && !hasSdkChecksum(request)
      ? [400, 'InvalidRequest']
      : undefined,
  // s3:PutObject*, s3:GetObject*, s3:DeleteObject*, s3:ListBucket and s3:GetBucketLocation.
  'AWS’s policy for exports': ({ method, query }) =>
    query.has('lifecycle') ||
    (method === 'GET' && (query.has('uploads') || query.has('uploadId'))) ||
    (method === 'DELETE' && query.has('uploadId'))
      ? [403, 'AccessDenied']
      : undefined,
  'a bucket whose uploads cannot be aborted': ({ method, query }) =>
    method === 'DELETE' && query.has('uploadId') ? [403, 'AccessDenied'] : undefined,
} satisfies Record<string, (request: S3Request) => Refusal | undefined>

export type S3Service = keyof typeof S3_SERVICES

const escapeXml = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')

const tagOf = (body: Buffer): string => `"${createHash('md5').update(body).digest('hex')}"`

export class S3Server implements AsyncDisposable {
  readonly objects = new Map<string, Buffer>()
  /** Returns the fault of the next request, if any. */
  fault: (method: string, url: string) => S3Fault | undefined = () => undefined
  service: S3Service = 'Amazon S3'
  /** The `Rule` elements of the bucket's lifecycle configuration. */
  lifecycleRules = ''
  /** Each object is returned after this time. */
  readMs = 0
  requests = 0
  /** Multipart uploads that are not complete, by id. */
  readonly uploads = new Map<string, { readonly key: string; readonly parts: Map<string, Buffer> }>()
  readonly #server = createServer((request, response) => void this.#handle(request, response))

  static async start(service: S3Service = 'Amazon S3'): Promise<S3Server> {
    const server = new S3Server()
    server.service = service
    await once(server.#server.listen(0, '127.0.0.1'), 'listening')
    return server
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** For `BOREALIS_BACKUP_STORE`. */
  get location(): string {
    return `s3://${BUCKET}/some/prefix?endpoint=${this.endpoint}&region=${S3_REGION}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections()
    this.#server.close()
    await once(this.#server, 'close')
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.requests++
    const { method = '', url = '', headers } = request
    const body = await buffer(request)
    const fault = this.fault(method, url)
    if (fault !== undefined && fault in FAULT_ANSWERS) {
      const [status, type, page] = FAULT_ANSWERS[fault as keyof typeof FAULT_ANSWERS]
      return void response.writeHead(status, { 'content-type': type }).end(page)
    }
    const { status, text } = await this.#answer(method, url, headers, body)
    if (method === 'GET' && status === 200 && this.readMs > 0) await pause(this.readMs)
    if (fault === 'lost') return void request.socket.destroy()
    response.writeHead(status, { 'content-length': text.length, etag: tagOf(body) })
    if (fault === undefined || text.length < 2) return void response.end(text)
    response.write(text.subarray(0, text.length / 2), () => fault === 'cut' && request.socket.destroy())
  }

  async #answer(method: string, url: string, headers: IncomingMessage['headers'], body: Buffer) {
    const answer = (status: number, text: string | Buffer = '') => ({ status, text: Buffer.from(text) })
    try {
      await verifyRequest(
        { method, url, headers, body },
        {
          nowMs: Date.now(),
          region: S3_REGION,
          services: ['s3'],
          credential: (id) =>
            id === S3_CREDENTIALS.accessKeyId ? { secret: S3_CREDENTIALS.secretAccessKey, caller: null } : 'unknown',
        },
      )
    } catch {
      return answer(403, '<Error><Code>SignatureDoesNotMatch</Code></Error>')
    }
    const { pathname, searchParams } = new URL(url, this.endpoint)
    const refuse = (...[status, code]: Refusal) => answer(status, `<Error><Code>${code}</Code></Error>`)
    const refusal: Refusal | undefined = S3_SERVICES[this.service]({ method, query: searchParams, headers })
    if (refusal !== undefined) return refuse(...refusal)
    const md5 = headers['content-md5']
    if (md5 !== undefined && md5 !== createHash('md5').update(body).digest('base64')) return refuse(400, 'BadDigest')
    const key = decodeURIComponent(pathname.slice(`/${BUCKET}/`.length))
    if (searchParams.has('lifecycle'))
      return this.lifecycleRules === ''
        ? refuse(404, 'NoSuchLifecycleConfiguration')
        : answer(200, `<LifecycleConfiguration>${this.lifecycleRules}</LifecycleConfiguration>`)
    if (key === '')
      return answer(200, searchParams.has('uploads') ? this.#listUploads(searchParams) : this.#list(searchParams))
    if (searchParams.has('uploads') || searchParams.has('uploadId')) {
      const { status, text } = this.#upload(method, key, searchParams, body)
      return answer(status, text)
    }
    const existing = this.objects.get(key)
    const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? []
    if (method === 'GET' && existing !== undefined && from !== undefined) {
      if (Number(from) >= existing.length) return answer(416, '<Error><Code>InvalidRange</Code></Error>')
      return answer(206, existing.subarray(Number(from), Number(to) + 1))
    }
    if (method === 'GET')
      return existing === undefined ? answer(404, '<Error><Code>NoSuchKey</Code></Error>') : answer(200, existing)
    if (method === 'DELETE') {
      this.objects.delete(key)
      return answer(204)
    }
    if (headers['if-none-match'] === '*' && existing !== undefined)
      return answer(412, '<Error><Code>PreconditionFailed</Code></Error>')
    this.objects.set(key, body)
    return answer(200)
  }

  #upload(method: string, key: string, query: URLSearchParams, body: Buffer): { status: number; text: string } {
    if (query.has('uploads')) {
      const id = `upload-${this.requests}`
      this.uploads.set(id, { key, parts: new Map() })
      return {
        status: 200,
        text: `<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>`,
      }
    }
    const id = query.get('uploadId') ?? ''
    const upload = this.uploads.get(id)
    if (upload?.key !== key) return { status: 404, text: '<Error><Code>NoSuchUpload</Code></Error>' }
    if (method === 'PUT') {
      upload.parts.set(query.get('partNumber') ?? '', body)
      return { status: 200, text: '' }
    }
    this.uploads.delete(id)
    if (method === 'DELETE') return { status: 204, text: '' }
    const parts = [...upload.parts].sort(([a], [b]) => Number(a) - Number(b)).map(([, part]) => part)
    if (!parts.every((part) => body.includes(tagOf(part).slice(1, -1))))
      return { status: 400, text: '<Error><Code>InvalidPart</Code></Error>' }
    this.objects.set(key, Buffer.concat(parts))
    return { status: 200, text: '<CompleteMultipartUploadResult><ETag>tag</ETag></CompleteMultipartUploadResult>' }
  }

  #listUploads(query: URLSearchParams): string {
    const prefix = query.get('prefix') ?? ''
    const after = `${query.get('key-marker') ?? ''} ${query.get('upload-id-marker') ?? ''}`
    const uploads = [...this.uploads]
      .filter(([id, { key }]) => key.startsWith(prefix) && `${key} ${id}` > after)
      .sort(([a, first], [b, second]) => (`${first.key} ${a}` < `${second.key} ${b}` ? -1 : 1))
    const items = uploads
      .slice(0, PAGE_KEYS)
      .map(([id, { key }]) => `<Upload><Key>${escapeXml(key)}</Key><UploadId>${id}</UploadId></Upload>`)
    return `<ListMultipartUploadsResult><IsTruncated>${uploads.length > PAGE_KEYS}</IsTruncated>${items.join('')}</ListMultipartUploadsResult>`
  }

  #list(query: URLSearchParams): string {
    const prefix = query.get('prefix') ?? ''
    const after = query.get('continuation-token') ?? ''
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix) && key > after).sort()
    const page = keys.slice(0, PAGE_KEYS)
    const isTruncated = keys.length > PAGE_KEYS
    const token = isTruncated ? `<NextContinuationToken>${escapeXml(page.at(-1) ?? '')}</NextContinuationToken>` : ''
    const contents = page.map((key) => `<Contents><Key>${escapeXml(key)}</Key><Size>1</Size></Contents>`).join('')
    return `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>${token}${contents}</ListBucketResult>`
  }
}
