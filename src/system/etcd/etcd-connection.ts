/**
 * Sends requests to the JSON gateway of etcd. Any member will do: a request goes to the one that answered
 * last, and to the next one when that is silent or has no leader.
 */
import type { Agent, ClientRequest } from 'node:http'
import { Agent as TlsAgent, request as tlsRequest } from 'node:https'
import type { LookupFunction, Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { CodedError } from '../coded-error.ts'

const http = process.getBuiltinModule('node:http')

export type EtcdErrorCode =
  /** No member answered in time. The request may have taken effect. */
  | 'Unreachable'
  /** A member does not exist. */
  | 'NotFound'
  /** The revision to read is no longer kept. */
  | 'Compacted'
  /** The database has reached its quota, and accepts only reads and deletions. */
  | 'NoSpace'
  /** Any other refusal, such as that of a request that is too large. */
  | 'Refused'
  | 'Closed'

export class EtcdError extends CodedError<EtcdErrorCode> {
  override readonly name = 'EtcdError'
}

/** Access over mutual TLS. */
export interface EtcdAccess {
  /** URLs such as `https://10.0.0.1:7401`, the nearest first. Called for each attempt. */
  endpoints(): readonly string[]
  /** PEM. Called again after a failure, so that renewed certificates are used. */
  credentials(): { readonly certificate: string; readonly key: string; readonly authorityCertificate: string }
  /** Resolves the names in the URLs. Default: DNS. */
  readonly lookup?: LookupFunction
}

/** Access over connections that are already authenticated and encrypted. All members but the first are far away. */
export interface TunnelAccess {
  /** Any names, the nearest first. Called for each attempt. */
  endpoints(): readonly string[]
  connect(endpoint: string): Promise<Socket>
}

export interface CallOptions {
  /** The limit for all attempts together. Default: 8 s, which covers several elections. */
  readonly timeoutMs?: number
  /** The minimum time for one attempt, for requests that are large or slow. */
  readonly attemptMs?: number
}

export interface Answer<T> {
  readonly body: T
  /** Whether an earlier attempt got no answer, and so may have taken effect. */
  readonly isRepeated: boolean
}

const CALL_MS = 8000
/**
 * An attempt gets four times the usual response time, within these limits. Each one that is given up costs a TLS handshake, so
 * a fixed limit would make a busy etcd even slower. It is doubled for a member each time that it is silent during a call.
 */
const ATTEMPT_MS = { least: 1000, most: 6000, responses: 4 }
/** The weight of the last response in the usual time. A single slow one, as during an election, leaves the limit as it is. */
const RESPONSE_WEIGHT = 0.2
const ROUND_PAUSE_MS = 50
const RETURN_PAUSE_MS = 1000
const PROBE = JSON.stringify({ key: btoa('probe') })
const IDLE_CONNECTION_MS = 60_000
const CONNECTIONS_MAX = 16
const POOL = { keepAlive: true, timeout: IDLE_CONNECTION_MS, maxSockets: CONNECTIONS_MAX }

/** Error codes by gRPC status. All other statuses say that this member cannot answer now. */
const REFUSALS: Readonly<Record<number, EtcdErrorCode>> = {
  3: 'Refused',
  5: 'NotFound',
  6: 'Refused',
  7: 'Refused',
  8: 'Refused',
  9: 'Refused',
  11: 'Compacted',
  16: 'Refused',
}
/** A member answers with these before it has proposed anything. */
const NOT_PROPOSED = /no leader|not supported for learner|too many requests/

/** One member gave no result. */
class FailedAttempt extends Error {
  readonly kind: 'not carried out' | 'interrupted' | 'silent'
  constructor(kind: FailedAttempt['kind'], message: string) {
    super(message)
    this.kind = kind
  }
}

/** Streams, such as that of `lease/keepalive`, wrap results and errors. */
interface RawAnswer {
  readonly code?: number
  readonly message?: string
  readonly error?: string | { readonly grpc_code?: number; readonly code?: number; readonly message?: string }
  readonly result?: unknown
}

function parseAnswer(status: number | undefined, text: string): unknown {
  let raw: RawAnswer
  try {
    raw = JSON.parse(text.split('\n', 1)[0] as string) as RawAnswer
  } catch {
    throw new FailedAttempt('interrupted', `status ${status}: ${text.slice(0, 200)}`)
  }
  if (status === 200 && raw.error === undefined) return raw.result ?? raw
  const failure = typeof raw.error === 'object' ? { ...raw.error, code: raw.error.grpc_code ?? raw.error.code } : raw
  const message = failure.message ?? `status ${status}`
  if (NOT_PROPOSED.test(message)) throw new FailedAttempt('not carried out', message)
  const code = message.includes('space exceeded') ? 'NoSpace' : REFUSALS[failure.code ?? 0]
  throw code === undefined ? new FailedAttempt('interrupted', message) : new EtcdError(code, message)
}

export class EtcdConnection {
  readonly #access: EtcdAccess | TunnelAccess
  /** Connection pools by endpoint. */
  readonly #agents = new Map<string, Agent>()
  #isClosed = false
  #preferred: string | undefined
  /** The moving average of response times. */
  #usualMs = 0
  #returnAfterMs = 0

  constructor(access: EtcdAccess | TunnelAccess) {
    this.#access = access
  }

  /** Asks one member after the other until one answers. @throws EtcdError */
  async call<T>(path: string, body: object, options: CallOptions = {}): Promise<Answer<T>> {
    const { timeoutMs = CALL_MS, attemptMs: attemptMsMin = 0 } = options
    const endMs = performance.now() + timeoutMs
    const text = JSON.stringify(body)
    const silent = new Map<string, number>()
    let isRepeated = false
    for (let attempts = 1; ; attempts++) {
      const endpoints = this.#access.endpoints()
      const endpoint = endpoints.find((each) => each === this.#preferred) ?? endpoints[0]
      if (endpoint === undefined) throw new EtcdError('Unreachable', 'no member of etcd is known')
      const attemptMs = Math.max(silent.get(endpoint) ?? 0, this.#attemptMs, attemptMsMin)
      const sentMs = performance.now()
      try {
        const answer = await this.#post(endpoint, path, text, Math.min(attemptMs, endMs - performance.now()), true)
        if ('credentials' in this.#access) this.#preferred = endpoint
        else if (endpoint !== endpoints[0]) void this.#returnTo(endpoints[0] as string)
        this.#noteResponse(Math.min(performance.now() - sentMs, attemptMs))
        return { body: answer as T, isRepeated }
      } catch (error) {
        if (!(error instanceof FailedAttempt)) throw error
        isRepeated ||= error.kind !== 'not carried out'
        if (error.kind === 'silent') silent.set(endpoint, 2 * attemptMs)
        // No response shows how slow etcd is if every attempt is given up.
        if (error.kind === 'silent' && silent.size === endpoints.length) this.#noteResponse(attemptMs)
        // Unless another call has noticed it first.
        if (this.#preferred === endpoint || !endpoints.includes(this.#preferred ?? ''))
          this.#preferred = endpoints[(endpoints.indexOf(endpoint) + 1) % endpoints.length]
        if (attempts % endpoints.length === 0) await pause(ROUND_PAUSE_MS)
        if (performance.now() >= endMs) throw unreachable(endpoint, error)
      }
    }
  }

  get endpoints(): readonly string[] {
    return this.#access.endpoints()
  }

  /** Prefers the nearest member again once it serves reads. No request waits for this. */
  async #returnTo(nearest: string): Promise<void> {
    if (performance.now() < this.#returnAfterMs) return
    this.#returnAfterMs = Number.POSITIVE_INFINITY
    const read = await this.#post(nearest, 'kv/range', PROBE, this.#attemptMs, true).catch(() => undefined)
    if (read !== undefined) this.#preferred = nearest
    this.#returnAfterMs = performance.now() + RETURN_PAUSE_MS
  }

  get #attemptMs(): number {
    const { least, most, responses } = ATTEMPT_MS
    return Math.min(Math.max(responses * this.#usualMs, least), most)
  }

  #noteResponse(ms: number): void {
    this.#usualMs += RESPONSE_WEIGHT * (ms - this.#usualMs)
  }

  /** Asks one member once, also one without a leader. @throws EtcdError */
  async callMember<T>(endpoint: string, path: string, body: object, options: CallOptions = {}): Promise<T> {
    try {
      return (await this.#post(endpoint, path, JSON.stringify(body), options.timeoutMs ?? CALL_MS, false)) as T
    } catch (error) {
      throw error instanceof FailedAttempt ? unreachable(endpoint, error) : error
    }
  }

  /** Gets a page outside of the JSON gateway from one member. @throws EtcdError */
  async readPage(endpoint: string, path: string, { timeoutMs = CALL_MS }: CallOptions = {}): Promise<string> {
    const [status, text] = await this.#send(endpoint, path, undefined, timeoutMs, false).catch((error: unknown) => {
      throw error instanceof FailedAttempt ? unreachable(endpoint, error) : error
    })
    if (status !== 200) throw new EtcdError('Refused', `${endpoint}/${path} has responded with status ${status}`)
    return text
  }

  /** Calls that are under way fail with `Closed`. */
  close(): void {
    this.#isClosed = true
    for (const agent of this.#agents.values()) agent.destroy()
    this.#agents.clear()
  }

  async #post(endpoint: string, path: string, text: string, timeoutMs: number, needsLeader: boolean): Promise<unknown> {
    return parseAnswer(...(await this.#send(endpoint, `v3/${path}`, text, timeoutMs, needsLeader)))
  }

  /** @param text undefined: a GET request @returns the status and the body */
  async #send(
    endpoint: string,
    path: string,
    text: string | undefined,
    timeoutMs: number,
    needsLeader: boolean,
  ): Promise<[number | undefined, string]> {
    if (this.#isClosed) throw closed()
    const agent = this.#agentFor(endpoint)
    const { promise, resolve, reject } = Promise.withResolvers<[number | undefined, string]>()
    let isSent = false
    const fail = (error: Error): void =>
      reject(new FailedAttempt(isSent ? 'interrupted' : 'not carried out', error.message))
    const call = this.#request(endpoint, agent, text === undefined ? 'GET' : 'POST', path, needsLeader)
    call.on('response', (answer) => {
      const chunks: Buffer[] = []
      answer.on('data', (chunk: Buffer) => chunks.push(chunk))
      answer.on('error', fail)
      answer.on('end', () => resolve([answer.statusCode, Buffer.concat(chunks).toString()]))
    })
    call.on('socket', (socket) => {
      if (!socket.connecting) isSent = true
      else socket.once('secureConnect', () => (isSent = true))
    })
    call.on('error', fail)
    call.end(text)
    // An answer that has arrived while this thread was busy is read first.
    const giveUp = () => setImmediate(() => reject(new FailedAttempt('silent', 'no response in time')))
    const late = setTimeout(giveUp, Math.max(1, timeoutMs))
    return promise
      .catch((error: unknown) => {
        call.destroy()
        this.#retire(endpoint, agent)
        throw this.#isClosed ? closed() : error
      })
      .finally(() => clearTimeout(late))
  }

  #request(endpoint: string, agent: Agent, method: string, path: string, needsLeader: boolean): ClientRequest {
    // With this header, a member that is cut off from the others refuses at once.
    const headers = { 'content-type': 'application/json', ...(needsLeader && { 'grpc-metadata-hasleader': 'true' }) }
    const options = { method, agent, headers }
    return agent instanceof TlsAgent
      ? tlsRequest(`${endpoint}/${path}`, options)
      : http.request(`http://localhost/${path}`, options)
  }

  #agentFor(endpoint: string): Agent {
    const access = this.#access
    return this.#agents.getOrInsertComputed(endpoint, () => {
      if ('connect' in access) return tunnelAgent(() => access.connect(endpoint))
      const { certificate: cert, key, authorityCertificate: ca } = access.credentials()
      return new TlsAgent({ ...POOL, cert, key, ca, lookup: access.lookup })
    })
  }

  /** Closes the idle connections to a member that has failed: each of them would cost another attempt. */
  #retire(endpoint: string, agent: Agent): void {
    if (this.#agents.get(endpoint) === agent) this.#agents.delete(endpoint)
    for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy()
  }
}

function tunnelAgent(connect: () => Promise<Socket>): Agent {
  const createConnection = (_: unknown, done: (error: Error | null, socket?: Socket) => void): void =>
    void connect().then((socket) => done(null, socket), done)
  return Object.assign(new http.Agent(POOL), { createConnection })
}

const closed = (): EtcdError => new EtcdError('Closed', 'the connection to etcd is closed')

const unreachable = (endpoint: string, cause: Error): EtcdError =>
  new EtcdError('Unreachable', `etcd does not respond (${endpoint}: ${cause.message})`, { cause })
