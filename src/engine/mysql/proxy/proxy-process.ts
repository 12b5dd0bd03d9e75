/** The supervisor's side of the proxy. */
import { join } from 'node:path'
import { type Child, startChild } from '../../../ipc/child.ts'
import { PendingCalls, Rpc, type RpcMessage } from '../../../ipc/rpc.ts'
import { loggable } from '../../../system/log-line.ts'
import type { Account } from '../../../system/process/account.ts'
import { messageOf } from '../../../system/user-error.ts'
import { checkRoomFor, parseSqlRequest } from '../../interface/engine-messages.ts'
import type { Crash } from '../../interface/fault-request.ts'
import type { SqlAnswer, SqlRequest } from '../../interface/sql-request.ts'
import {
  type Access,
  type DdlLockMethods,
  type ProxyMethods,
  type ProxySettings,
  type SupervisorMethods,
  withChecks,
} from './proxy-messages.ts'
import type { RegionCall } from './region-calls.ts'

const PROGRAM = join(import.meta.dirname, '../../../proxy/proxy-main.ts')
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
  readonly group?: (DdlLockMethods & { readonly access: Access; proxyEnded(): void }) | undefined
}

const contentOf = (sent: RegionCall): object =>
  'fault' in sent
    ? { fault: sent.fault }
    : { call: { service: sent.service, arguments: Buffer.from(JSON.stringify(sent.arguments)).toString('base64') } }

export class ProxyProcess {
  readonly #account: Account | undefined
  readonly #events: ProxyEvents
  #settings: ProxySettings
  #child: Child<RpcMessage> | undefined
  #proxy: Rpc<SupervisorMethods, ProxyMethods> | undefined
  #isStopped = false
  #isReady = false
  #onReady: () => void = () => {}
  readonly #requests = new Map<string, SqlRequest>()
  readonly #responses = new PendingCalls<SqlAnswer, string>()

  /** @param account the engine's user, who can reach the server's socket and files; undefined: the current one, who is not root */
  constructor(settings: ProxySettings, account: Account | undefined, events: ProxyEvents) {
    this.#settings = settings
    this.#account = account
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
    const { group, onChange, onError } = this.#events
    // Each line begins with our own words, so that the proxy cannot imitate one of the supervisor.
    const log = (line: string): void => onError('the proxy', line)
    const methods = withChecks({
      listening: () => {
        this.#isReady = true
        this.#onReady()
        onChange()
      },
      logError: (what, message) => log(`${what}: ${message}`),
      callRegion: (call) => this.#callRegion(call),
      cancelCall: (id) => this.answer(id, { problem: 'the call was cancelled' }),
      acquireDdlLock: async (id) => group?.acquireDdlLock(id),
      releaseDdlLock: async (id) => group?.releaseDdlLock(id),
    })
    const proxy = new Rpc<SupervisorMethods, ProxyMethods>((message) => child.send(message), methods)
    const user = this.#account === undefined ? [] : [`${this.#account.uid}`, `${this.#account.gid}`]
    const child: Child<RpcMessage> = startChild<RpcMessage, unknown>({
      // The engine's user may send it signals, and SIGUSR1 would open Node's debugger.
      args: ['--disable-sigusr1', PROGRAM, 'mysql', ...user],
      // Our environment may contain credentials.
      env: {},
      untrusted: { log },
      onMessage: (message) => {
        if (!this.#isStopped) proxy.receive(message).catch((error: unknown) => log(loggable(messageOf(error))))
      },
    })
    this.#child = child
    this.#proxy = proxy
    void child.exited.then(({ how }) => this.#restart(how))
    this.configure(this.#settings)
    if (group !== undefined) this.setAccess(group.access)
  }

  #restart(how: string): void {
    if (this.#isStopped) return
    this.#isReady = false
    this.#requests.clear()
    this.#responses.rejectAll(new Error('the proxy has exited'))
    this.#events.group?.proxyEnded()
    this.#events.onError('the proxy ended, and is being restarted', how)
    this.#events.onChange()
    setTimeout(() => {
      if (!this.#isStopped) this.#start()
    }, RESTART_PAUSE_MS)
  }

  /** Users choose the values of a request in their statements. */
  #callRegion(sent: RegionCall): Promise<SqlAnswer> {
    return this.#responses.call(sent.id, () => {
      const request = parseSqlRequest({ id: sent.id, untilMs: Date.now() + BEGIN_MS_MAX, ...contentOf(sent) })
      if ('fault' in request && request.fault.kind === 'crash') return this.#events.onCrashRequest(request.fault.what)
      checkRoomFor(request, this.requests)
      this.#requests.set(request.id, request)
      this.#events.onChange()
    })
  }

  answer(id: string, answer: SqlAnswer): void {
    this.#responses.resolve(id, answer)
    if (this.#requests.delete(id)) this.#events.onChange()
  }

  /** Changes the settings for new connections. */
  configure(settings: ProxySettings): void {
    this.#settings = settings
    this.#proxy?.notify('configure', settings)
  }

  setAccess(access: Access): void {
    this.#proxy?.notify('setAccess', access)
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
    this.#child?.kill()
  }
}
