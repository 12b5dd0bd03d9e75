/**
 * `/metrics` on a host of a region with several: its own series, and those of the region from the active manager. The manager
 * authorises each request. While none responds, the host applies its copy of the rule.
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { HttpResponse } from '../../api/calls/service.ts'
import { clientLine } from '../../api/forwarded-connection.ts'
import { METRICS_REFUSAL, type MetricsAccess, mayReadMetrics } from '../../api/metrics-access.ts'
import { metricsScopeOf, UNKNOWN_SCOPE } from '../../api/metrics-scope.ts'
import { formatOwnHostMetrics, METRICS_CONTENT_TYPE, type OwnHostFigures } from '../../api/own-host-metrics.ts'
import { within } from '../../system/time/within.ts'
import { messageOf } from '../../system/user-error.ts'

/** A static import would load Node's WebSocket client as well. */
const { createServer, get } = process.getBuiltinModule('node:http')

/** The time for the manager's response, unless the scraper names its own timeout. */
const MANAGER_MS = { usual: 20_000, max: 100_000 }
/** The rest of a scraper's timeout is left for the host's own series. */
const MANAGER_SHARE = 0.7
/** Limits a client that sends or reads slowly. */
const CONNECTION_MS_MAX = 120_000

export interface HostScrapeSources {
  /** Makes one attempt to connect to `api.sock` of the active manager. */
  reachManager(): Promise<{ readonly stream: Duplex; readonly isLocal: boolean }>
  measure(): Promise<OwnHostFigures>
  /** Returns undefined until a manager has sent the rule. */
  access(): MetricsAccess | undefined
}

interface ManagerResponse {
  readonly status: number | undefined
  readonly body: string
  readonly isLocal: boolean
}

const unavailable = (reason: string): HttpResponse => ({ status: 503, contentType: 'text/plain', body: `${reason}\n` })

function managerMs({ headers }: IncomingMessage): number {
  const seconds = Number(headers['x-prometheus-scrape-timeout-seconds'])
  return seconds > 0 ? Math.min(MANAGER_SHARE * seconds * 1000, MANAGER_MS.max) : MANAGER_MS.usual
}

export class HostScrapes {
  readonly #sources: HostScrapeSources
  /** Concurrent requests share one measurement. */
  #measuring: Promise<OwnHostFigures> | undefined
  readonly #server = createServer(async (request, response) => {
    const { status, headers, contentType, body } = await this.#respond(request).catch((error: unknown) =>
      unavailable(`This host cannot be measured: ${messageOf(error)}`),
    )
    // The client's next request may be one for the manager.
    const own = { 'content-type': contentType, 'content-length': Buffer.byteLength(body), connection: 'close' }
    response.writeHead(status, { ...headers, ...own }).end(body)
  })

  constructor(sources: HostScrapeSources) {
    this.#sources = sources
    this.#server.maxRequestsPerSocket = 1
  }

  /** Serves one request. @param client a connection whose unread bytes begin with `GET /metrics` */
  serve(client: Socket): void {
    if (client.destroyed) return
    const late = setTimeout(() => client.destroy(), CONNECTION_MS_MAX).unref()
    client.once('close', () => clearTimeout(late))
    this.#server.emit('connection', client)
    client.resume()
  }

  async #askManager({ headers: { authorization }, socket }: IncomingMessage, signal: AbortSignal) {
    const { stream, isLocal } = await this.#sources.reachManager()
    try {
      stream.on('error', () => {}).write(clientLine(socket.remoteAddress ?? ''))
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const headers = authorization === undefined ? {} : { authorization }
        get({ path: '/metrics', headers, signal, createConnection: () => stream }, resolve).on('error', reject)
      })
      return { status: response.statusCode, body: await text(response), isLocal } satisfies ManagerResponse
    } finally {
      stream.destroy()
    }
  }

  #measure(): Promise<OwnHostFigures> {
    this.#measuring ??= this.#sources.measure().finally(() => {
      this.#measuring = undefined
    })
    return this.#measuring
  }

  async #respond(request: IncomingMessage): Promise<HttpResponse> {
    const scope = metricsScopeOf(request.url ?? '')
    if (scope === undefined) return UNKNOWN_SCOPE
    const access = this.#sources.access()
    const isAllowed = access !== undefined && mayReadMetrics(access, request.headers.authorization)
    // Both may take seconds while hosts are down.
    const early = isAllowed ? this.#measure() : undefined
    early?.catch(() => {})
    const ended = new AbortController()
    const asked = this.#askManager(request, ended.signal).catch(() => undefined)
    const response = await within(managerMs(request), asked)
    ended.abort()
    if (response?.status === METRICS_REFUSAL.status) return METRICS_REFUSAL
    const manager = response?.status === 200 ? response : undefined
    if (manager === undefined && access === undefined)
      return unavailable('No manager of this region can be reached, and none has told this host who may read /metrics.')
    if (manager === undefined && !isAllowed) return METRICS_REFUSAL
    const contact = manager === undefined ? 'none' : manager.isLocal ? 'local' : 'remote'
    const own = await formatOwnHostMetrics(await (early ?? this.#measure()), contact)
    const region = manager !== undefined && (scope === 'region' || manager.isLocal) ? `${manager.body}\n` : ''
    return { status: 200, contentType: METRICS_CONTENT_TYPE, body: region + own }
  }
}
