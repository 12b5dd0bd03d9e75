/** The supervisor's side of the proxy. */

import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { messageOf } from '../../../system/user-error.ts'
import { checkRoomFor, parseSqlRequest } from '../../interface/engine-messages.ts'
import type { Crash } from '../../interface/fault-request.ts'
import type { SqlAnswer, SqlRequest } from '../../interface/sql-request.ts'
import type { Access, FromGroupProxy, FromProxy, ProxySettings, ToGroupProxy, ToProxy } from './proxy-messages.ts'
import type { CausedFault, ServiceCall } from './region-calls.ts'

const PROGRAM = join(import.meta.dirname, 'proxy-main.ts')
/** Time for loading the program on a busy machine. */
const START_MS_MAX = 20_000
const RESTART_PAUSE_MS = 500
/** The region begins with a request at once, if it runs. */
const BEGIN_MS_MAX = 30_000

export interface ProxyEvents {
  /** Requests or `isReady` have changed. */
  onChange(): void
  onError(what: string, error: unknown): void
  onCrashRequest(what: Crash): void
  /** Missing unless the server is a member of a multi-master cluster. */
  readonly group?: { readonly access: Access; receive(message: FromGroupProxy): void; proxyEnded(): void } | undefined
}

const contentOf = (sent: ServiceCall | CausedFault): object =>
  'fault' in sent
    ? { fault: sent.fault }
    : { call: { service: sent.service, arguments: Buffer.from(JSON.stringify(sent.arguments)).toString('base64') } }

export class ProxyProcess {
  readonly #events: ProxyEvents
  #settings: ProxySettings
  #child: ChildProcess | undefined
  #isStopped = false
  #isReady = false
  #onReady: () => void = () => {}
  readonly #requests = new Map<string, SqlRequest>()

  constructor(settings: ProxySettings, events: ProxyEvents) {
    this.#settings = settings
    this.#events = events
    this.#start()
  }

  /** Whether it accepts clients. */
  get isReady(): boolean {
    return this.#isReady
  }

  get requests(): readonly SqlRequest[] {
    return [...this.#requests.values()]
  }

  #start(): void {
    const child = spawn(process.execPath, [PROGRAM], { stdio: ['ignore', 2, 2, 'ipc'] })
    this.#child = child
    child.on('message', (message: FromProxy) => this.#receive(message))
    child.on('error', (error) => this.#events.onError('the proxy', error))
    child.once('exit', (status, signal) => this.#ended(child, signal ?? `status ${status}`))
    this.#send({ is: 'settings', settings: this.#settings })
    if (this.#events.group !== undefined) this.tellGroup({ is: 'access', access: this.#events.group.access })
  }

  #ended(child: ChildProcess, how: string): void {
    if (this.#isStopped || child !== this.#child) return
    this.#isReady = false
    this.#requests.clear()
    this.#events.group?.proxyEnded()
    this.#events.onError('the proxy ended, and is being restarted', how)
    this.#events.onChange()
    setTimeout(() => {
      if (!this.#isStopped) this.#start()
    }, RESTART_PAUSE_MS)
  }

  #send(message: ToProxy): void {
    if (this.#child?.connected) this.#child.send(message, () => {})
  }

  tellGroup(message: ToGroupProxy): void {
    this.#send(message)
  }

  #receive(message: FromProxy): void {
    switch (message.is) {
      case 'begin-turn':
      case 'end-turn':
        if (!this.#isStopped) this.#events.group?.receive(message)
        return
      case 'listening':
        this.#isReady = true
        this.#onReady()
        break
      case 'call':
        this.#request(message.call)
        break
      case 'ended':
        if (!this.#requests.delete(message.id)) return
        break
      case 'error':
        this.#events.onError(message.what, message.message)
        return
    }
    this.#events.onChange()
  }

  /** Users choose the values of a request in their statements. */
  #request(sent: ServiceCall | CausedFault): void {
    try {
      const request = parseSqlRequest({ id: sent.id, untilMs: Date.now() + BEGIN_MS_MAX, ...contentOf(sent) })
      if ('fault' in request && request.fault.kind === 'crash') this.#events.onCrashRequest(request.fault.what)
      else {
        checkRoomFor(request, this.requests)
        this.#requests.set(request.id, request)
      }
    } catch (error) {
      this.#send({ is: 'answer', id: sent.id, answer: { problem: messageOf(error) } })
    }
  }

  answer(id: string, answer: SqlAnswer): void {
    if (!this.#requests.delete(id)) return
    this.#send({ is: 'answer', id, answer })
    this.#events.onChange()
  }

  /** Changes the settings for new connections. */
  configure(settings: ProxySettings): void {
    this.#settings = settings
    this.#send({ is: 'settings', settings })
  }

  /** Resolves when it accepts clients, or does not do so in time: it continues to try. */
  async ready(): Promise<void> {
    if (this.#isReady) return
    await new Promise<void>((resolve) => {
      this.#onReady = resolve
      setTimeout(resolve, START_MS_MAX).unref()
    })
  }

  /** Ends all of its connections. */
  stop(): void {
    this.#isStopped = true
    this.#isReady = false
    this.#child?.kill('SIGKILL')
  }
}
