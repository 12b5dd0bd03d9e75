/** Handles requests for all services of the API; the scope of a request's signature names its service. */
import { randomUUID } from 'node:crypto'
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import type { RegionPlane } from '../control/interface/control-plane.ts'
import { KeyError } from '../records/sealing/key-error.ts'
import { isDiskFull } from '../system/log-line.ts'
import { describeCall } from './calls/call-log.ts'
import type { ApiCall, HttpResponse, RequestOrigin, Service, ServiceDependencies } from './calls/service.ts'
import { cloudWatchService } from './cloudwatch/cloudwatch-service.ts'
import { cloudWatchLogsService } from './cloudwatch-logs/cloudwatch-logs-service.ts'
import { ec2Service } from './ec2/ec2-service.ts'
import { ApiError, malformed } from './errors/api-error.ts'
import { iamService } from './iam/iam-service.ts'
import { kmsService } from './kms/kms-service.ts'
import { mayReadMetrics } from './metrics-access.ts'
import { ApiMetrics } from './prometheus.ts'
import { respondForMissingService } from './protocols/missing-service.ts'
import { rdsService } from './rds/rds-service.ts'
import { fault } from './rds/requests/fault.ts'
import { secretsManagerService } from './secrets-manager/secrets-manager-service.ts'
import { readSignature } from './signature/credentials.ts'
import { invalidToken, type ReceivedRequest, verifyRequest } from './signature/verify.ts'
import { stsService } from './sts/sts-service.ts'

const SERVICES: ReadonlyMap<string, Service> = new Map(
  [
    ...[rdsService, stsService, iamService, kmsService, secretsManagerService],
    ...[cloudWatchService, cloudWatchLogsService, ec2Service],
  ].map((service) => [service.name, service]),
)

const DISK_FULL =
  'The disk of this region is full, and the request changed nothing. Free some disk space, and try again.'

/** Twenty parameters with long values take some tens of kilobytes. */
const BODY_BYTES_MAX = 1 << 20
const EMPTY_BODY = new Uint8Array()

/** Reads a body to its end even when it is over the limit: clients send all of it before they read the response. */
function readBody(request: IncomingMessage): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const chunks: Uint8Array[] = []
    let length = 0
    request.on('data', (chunk: Uint8Array) => {
      length += chunk.length
      if (length <= BODY_BYTES_MAX) chunks.push(chunk)
    })
    request.once('end', () => {
      if (length <= BODY_BYTES_MAX) resolve(Buffer.concat(chunks))
      else reject(new ApiError('RequestEntityTooLarge', 413, 'Request size exceeded the limit.'))
    })
    request.once('error', reject)
  })
}

/** The name of the service in the signature of an unverified request. It only decides the format of error responses. */
function requestedService({ headers, url }: ReceivedRequest): string {
  try {
    return readSignature(headers, new URL(url, 'http://host').searchParams).scope.service
  } catch {
    return rdsService.name
  }
}

function respondWithError(error: ApiError, requestId: string, request: ReceivedRequest): HttpResponse {
  const name = requestedService(request)
  const service = SERVICES.get(name)
  return service === undefined
    ? respondForMissingService(name, error, requestId, request)
    : service.respondWithError(error, requestId, request)
}

export interface RequestHandlerOptions extends Pick<ServiceDependencies, 'accounts' | 'parameters'> {
  /** The control plane with the resources of all accounts. */
  readonly plane: RegionPlane
  /** Receives internal errors. */
  readonly log: (line: string) => void
  /** Receives each call (`call-log.ts`). */
  readonly logCall: (line: string) => void
}

export class RequestHandler {
  readonly #options: RequestHandlerOptions
  readonly #metrics: ApiMetrics

  constructor(options: RequestHandlerOptions) {
    this.#options = options
    this.#metrics = new ApiMetrics(options.plane)
  }

  /** Reports every error to the client. */
  async respond(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const startedMs = performance.now()
    const requestId = randomUUID()
    const { method = '', url = '/', headers } = incoming
    const head = { method, url, headers }
    let response: HttpResponse
    let service = ''
    try {
      const body = await readBody(incoming)
      if (method === 'GET' && url === '/metrics') response = await this.#metricsResponse(headers)
      else {
        const request = { ...head, body }
        const requested = requestedService(request)
        // Anyone could send any name, and each would need memory.
        service = SERVICES.has(requested) ? requested : 'other'
        const origin = {
          address: incoming.socket.remoteAddress?.replace(/^::ffff:/, ''),
          userAgent: headers['user-agent'],
        }
        response = await this.#handle(request, requestId, origin)
      }
    } catch (error) {
      // The client disconnected before it had sent the whole body.
      if (incoming.destroyed && !incoming.complete) return
      response = this.#errorResponse(error, requestId, { ...head, body: EMPTY_BODY })
    }
    outgoing.writeHead(response.status, {
      ...response.headers,
      'content-type': response.contentType,
      'content-length': Buffer.byteLength(response.body),
      'x-amzn-requestid': requestId,
    })
    outgoing.end(response.body)
    if (service !== '') this.#metrics.observe(service, response.status, (performance.now() - startedMs) / 1000)
  }

  async #handle(request: ReceivedRequest, requestId: string, origin: RequestOrigin): Promise<HttpResponse> {
    if (!URL.canParse(request.url, 'http://host')) throw malformed('The URL of the request is invalid.')
    const { accounts, parameters } = this.#options
    const caller = await verifyRequest(request, {
      nowMs: Date.now(),
      region: this.#options.plane.region,
      services: [...SERVICES.keys()],
      credential: (accessKey, token) => accounts.credential(accessKey, token, Date.now()),
    })
    const account = accounts.find(caller.identity.principal.account)
    // It was deleted while the signature was verified.
    if (account === undefined) throw invalidToken()
    const { plane, metrics } = account
    const service = SERVICES.get(caller.service) ?? rdsService
    let call: ApiCall | undefined
    const onCall = (each: ApiCall): void => {
      call = each
    }
    const context = { plane, accounts, parameters, metrics, nowMs: Date.now(), requestId, caller, origin, onCall }
    const record = (error?: unknown): void => {
      if (call !== undefined) this.#options.logCall(describeCall(context, call, error))
    }
    try {
      const response = await service.respond(request, context)
      record()
      return response
    } catch (error) {
      record(error)
      throw error
    }
  }

  #errorResponse(error: unknown, requestId: string, request: ReceivedRequest): HttpResponse {
    if (error instanceof ApiError) return respondWithError(error, requestId, request)
    if (isDiskFull(error)) {
      const diskFull = fault('InsufficientStorageClusterCapacityFault', DISK_FULL)
      return respondWithError(diskFull, requestId, request)
    }
    // The secret of the access key, or another one, cannot be decrypted.
    if (error instanceof KeyError && error.code === 'KeyUnavailableException')
      return respondWithError(new ApiError('ServiceUnavailable', 503, error.message), requestId, request)
    this.#options.log(`API request ${requestId} failed: ${(error as Error).stack ?? error}`)
    const internal = new ApiError('InternalFailure', 500, 'An internal error has occurred.', { cause: error })
    return respondWithError(internal, requestId, request)
  }

  async #metricsResponse({ authorization }: IncomingHttpHeaders): Promise<HttpResponse> {
    const { accounts } = this.#options
    if (!mayReadMetrics(accounts, authorization, Date.now()))
      return {
        status: 401,
        contentType: 'text/plain',
        headers: { 'www-authenticate': 'Basic realm="metrics"' },
        body: 'This region has several accounts: use an access key of the first one as user name and password.\n',
      }
    return { status: 200, contentType: this.#metrics.contentType, body: await this.#metrics.text() }
  }
}
