/** The part of the proxy that only members of a multi-master cluster have. */
import type { Duplex } from 'node:stream'
import { GroupGate } from './group-gate.ts'
import { GroupSession, type GroupSessionOptions } from './group-session.ts'
import type { FromGroupProxy, ToGroupProxy } from './proxy-messages.ts'

export class MemberProxy {
  readonly #gate: GroupGate
  #listen: (() => void) | undefined

  /** @param listen called once, when the server has joined the other writers */
  constructor(runFolder: string, send: (message: FromGroupProxy) => void, listen: () => void) {
    this.#gate = new GroupGate(runFolder, send)
    this.#listen = listen
  }

  receive(message: ToGroupProxy): void {
    this.#gate.receive(message)
    if (message.is !== 'access' || message.access === 'closed') return
    this.#listen?.()
    this.#listen = undefined
  }

  /** @returns the stream to use instead of the connection to the server */
  session(server: Duplex, options: Omit<GroupSessionOptions, 'gate'>): Duplex {
    return new GroupSession(server, { ...options, gate: this.#gate })
  }
}
