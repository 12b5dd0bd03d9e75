/**
 * The front end of an instance that can pause. An engine cannot hand its listening socket over, so clients always connect here: the
 * front end relays their bytes while the instance runs, and keeps them waiting while it does not.
 *
 * Only a connection that sends something counts as a client. The checks of load balancers send nothing.
 */

import { randomUUID } from 'node:crypto'
import type { Socket } from 'node:net'
import { createSecureContext } from 'node:tls'
import type { PauseSupport, ServerGreeting } from '../engine/interface/pause-support.ts'
import { DEFAULT_SOURCE, dial, whenConnected } from '../ipc/dial.ts'
import { Listener } from '../ipc/listener.ts'
import { AcceptedClient } from './accepted-client.ts'
import { isCancelRequest } from './cancel-request.ts'
import { type FrontEndReport, type FrontEndSettings, RESUME_MS_MAX } from './front-end-messages.ts'
import { connectAndGreet, type GreetedServer, openPromisedSessions } from './promised-sessions.ts'

const LIMITS = {
  waitMsMax: RESUME_MS_MAX,
  /** The longest time for which the engines wait for a login. */
  silentMsMax: 60_000,
  /** If a server's greeting cannot be imitated, only the time that a connection stays open tells a client from a check. */
  checkMsMax: 500,
  /** The time for a refused client to read its error. */
  refusalMsMax: 5000,
}

const NOT_RESUMED = `the DB cluster did not resume within ${RESUME_MS_MAX / 1000} s: its events have the reason`
const NOT_AVAILABLE = 'the DB instance does not accept connections at the moment: try again'
const CONNECT_AGAIN = 'the DB cluster has resumed: connect again'

export class FrontEnd {
  readonly #protocol: PauseSupport
  readonly #onChange: () => void
  readonly #limits: typeof LIMITS
  readonly #listener: Listener
  readonly #clients = new Set<AcceptedClient>()
  /** Tells the counts of a restarted gateway from those of the earlier one. */
  readonly #id = randomUUID().slice(0, 8)
  #settings: FrontEndSettings
  #uses = 0
  #drained: FrontEndReport['drained'] = null
  /** Whether greeted clients are getting their sessions, for which all others wait. */
  #isOpening = false

  /** @param onChange called when the control plane should get a report at once */
  constructor(settings: FrontEndSettings, protocol: PauseSupport, onChange: () => void, limits = LIMITS) {
    this.#settings = { ...settings, mode: 'open' }
    this.#protocol = protocol
    this.#onChange = onChange
    this.#limits = limits
    this.#listener = new Listener(settings.listen, (socket) => this.#accept(socket), { onChange })
    this.configure(settings)
  }

  get isListening(): boolean {
    return this.#listener.state === 'listening'
  }

  /** The address and the engine stay the same. */
  configure(settings: FrontEndSettings): void {
    const before = this.#settings
    this.#settings = settings
    // Clients of the writer must not end up on a reader.
    if (before.role === 'writer' && settings.role !== 'writer') this.#refuseWaiting()
    if (settings.mode !== before.mode || settings.drain !== before.drain) {
      this.#drained = null
      if (settings.mode === 'draining') void this.#confirmDrain(settings)
    }
    this.#advanceAll()
  }

  async #confirmDrain({ drain = '', target }: FrontEndSettings): Promise<void> {
    const protocol = this.#protocol.greeting
    const server = protocol && (await connectAndGreet(protocol, DEFAULT_SOURCE, target))
    server?.socket.destroy()
    // Without the greeting, checks would resume the cluster. The control plane gives this attempt up.
    if (this.#settings.drain !== drain || (protocol !== undefined && server === undefined)) return
    const greeting = server && protocol?.canImitate(server.greeting) ? server.greeting.toString('base64') : null
    this.#drained = { drain, greeting }
    this.#onChange()
  }

  // -------------------------------------------------------------- waiting

  #accept(socket: Socket): void {
    const client: AcceptedClient = new AcceptedClient(socket, (bytes) => {
      // An instance without sessions has no query to cancel.
      if (this.#settings.mode === 'holding' && isCancelRequest(bytes)) socket.destroy()
      else this.#takeForUser(client)
    })
    this.#clients.add(client)
    socket.once('close', () => {
      this.#clients.delete(client)
      if (client.isUser) this.#uses++
      if (this.#settings.mode === 'draining') this.#onChange()
    })
    client.limit(this.#limits.silentMsMax, () => socket.destroy())
    this.#advance(client)
  }

  #takeForUser(client: AcceptedClient): void {
    if (client.isUser) return
    client.isUser = true
    this.#uses++
    if (client.stage === 'waiting') client.limit(this.#limits.waitMsMax, () => this.#refuse(client, NOT_RESUMED))
    if (this.#settings.mode !== 'open') this.#onChange()
    this.#advance(client)
  }

  #waiting(): AcceptedClient[] {
    return [...this.#clients].filter(({ stage }) => stage === 'waiting')
  }

  #advanceAll(): void {
    const protocol = this.#protocol.greeting
    const greeted = this.#waiting().filter(({ session }) => session !== undefined)
    if (protocol !== undefined && this.#settings.mode === 'open' && greeted.length > 0 && !this.#isOpening)
      void this.#passGreeted(protocol, greeted)
    for (const client of this.#waiting()) this.#advance(client)
  }

  #advance(client: AcceptedClient): void {
    if (client.stage !== 'waiting' || client.session !== undefined) return
    const { mode } = this.#settings
    const protocol = this.#protocol.greeting
    if (mode === 'open' && !this.#isOpening && (client.isUser || protocol !== undefined)) void this.#pass(client)
    else if (mode === 'holding' && protocol !== undefined && !client.isUser) this.#greet(protocol, client)
  }

  #greet(protocol: ServerGreeting, client: AcceptedClient): void {
    const { greeting } = this.#settings
    if (greeting === undefined) {
      client.limit(this.#limits.checkMsMax, () => this.#takeForUser(client))
      return
    }
    const promised = new Set(this.#waiting().map(({ session }) => session))
    let session = protocol.firstFreeSession
    while (promised.has(session)) session++
    client.session = session
    client.socket.write(protocol.imitate(Buffer.from(greeting, 'base64'), session))
  }

  // -------------------------------------------------------------- passing on

  async #pass(client: AcceptedClient): Promise<void> {
    client.stage = 'passed'
    const server = await whenConnected(dial(this.#settings.target, client.address))
    if (server === undefined) this.#refuse(client, NOT_AVAILABLE)
    else if (client.socket.destroyed || client.stage !== 'passed') server.destroy()
    else client.relayTo(server, client.received)
  }

  async #passGreeted(protocol: ServerGreeting, clients: readonly AcceptedClient[]): Promise<void> {
    this.#isOpening = true
    for (const client of clients) client.stage = 'passed'
    await openPromisedSessions(protocol, this.#settings.target, clients, (client, server) => {
      if (server === undefined) this.#refuse(client, NOT_AVAILABLE)
      else void this.#continueLogin(protocol, client, server)
    })
    this.#isOpening = false
    this.#advanceAll()
  }

  async #continueLogin(protocol: ServerGreeting, client: AcceptedClient, server: GreetedServer): Promise<void> {
    // The server ends the connection of a client that stays silent.
    const close = (): void => void client.socket.destroy()
    server.socket.once('end', close).once('close', close).resume()
    const isGone = (): boolean => client.socket.destroyed || client.stage !== 'passed'
    let reply = protocol.canImitate(server.greeting) ? protocol.adaptReply(client.received) : 'impossible'
    while (reply === 'incomplete' && !isGone()) {
      await client.nextChange()
      reply = protocol.adaptReply(client.received)
    }
    server.socket.off('end', close).off('close', close)
    if (typeof reply !== 'string' && !isGone()) return client.relayTo(server.socket, reply)
    server.socket.destroy()
    this.#refuse(client, CONNECT_AGAIN)
  }

  // -------------------------------------------------------------- refusing

  #refuse(client: AcceptedClient, message: string): void {
    if (client.stage === 'refused' || client.socket.destroyed) return
    client.stage = 'refused'
    const socket = client.rewind()
    client.limit(this.#limits.refusalMsMax, () => socket.destroy())
    const send = async (): Promise<void> => {
      const { credentials } = this.#settings
      const certificate = credentials && createSecureContext({ cert: credentials.certificate, key: credentials.key })
      await this.#protocol.refuse(socket, { message, isGreeted: client.session !== undefined, certificate })
    }
    send().catch(() => socket.destroy())
  }

  #refuseWaiting(): void {
    for (const client of this.#waiting()) this.#refuse(client, NOT_AVAILABLE)
  }

  /** @returns undefined while the instance is paused and no client waits: a host may have thousands of these */
  report(): FrontEndReport | undefined {
    const counts = { sessions: 0, silent: 0, waiting: 0 }
    for (const { stage, isUser } of this.#clients) {
      if (stage === 'passed') counts[isUser ? 'sessions' : 'silent']++
      else if (stage === 'waiting' && isUser) counts.waiting++
    }
    const { name, mode } = this.#settings
    const { problem } = this.#listener
    if (mode === 'holding' && counts.waiting === 0 && problem === null) return undefined
    return { name, problem, usage: `${this.#id} ${this.#uses}`, ...counts, drained: this.#drained }
  }

  /** Sessions continue until the client or the engine ends them. */
  close(): void {
    this.#listener.close()
    this.#refuseWaiting()
  }
}
