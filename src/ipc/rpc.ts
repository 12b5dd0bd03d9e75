/** Calls to another thread, process or host, several at a time. */
import { integer, invalidField, list, record, text } from '../system/text/json-fields.ts'
import { messageOf } from '../system/user-error.ts'

interface PendingCall<Result> extends PromiseWithResolvers<Result> {
  readonly send: () => void
}

/** Matches responses to requests by id, for protocols with their own messages. A response that no call waits for is dropped. */
export class PendingCalls<Result, Id = number> {
  readonly #calls = new Map<Id, PendingCall<Result>>()

  /** Sends a request, and waits until its id is resolved or rejected. If `send` throws, the call fails with that error. */
  call(id: Id, send: () => void): Promise<Result> {
    const call = { ...Promise.withResolvers<Result>(), send }
    this.#calls.set(id, call)
    try {
      send()
    } catch (error) {
      this.reject(id, error)
    }
    return call.promise
  }

  resolve(id: Id, result: Result): void {
    this.#calls.get(id)?.resolve(result)
    this.#calls.delete(id)
  }

  reject(id: Id, error: unknown): void {
    this.#calls.get(id)?.reject(error)
    this.#calls.delete(id)
  }

  rejectAll(error: unknown): void {
    for (const id of this.#calls.keys()) this.reject(id, error)
  }

  /** Sends all requests without a response again, oldest first. */
  resend(): void {
    for (const { send } of this.#calls.values()) send()
  }
}

type Methods<T> = { readonly [M in keyof T]: (...values: never[]) => unknown }

/** The methods for an end with fewer rights, which must check their arguments. */
export type Untrusted<T extends Methods<T>> = { readonly [M in keyof T]: (...values: unknown[]) => ReturnType<T[M]> }

export type RpcMessage =
  /** A call; without an id, a notification. */
  | { readonly id?: number; readonly method: string; readonly values: readonly unknown[] }
  | { readonly id: number; readonly result?: unknown }
  | { readonly id: number; readonly error: unknown }

/** @throws SystemError `InvalidField` */
function parseMessage(raw: unknown): RpcMessage {
  const message = record(raw, 'message')
  const id = (): number => integer(message.id, 'message.id')
  if ('error' in message) return { id: id(), error: message.error }
  if (!('method' in message)) return { id: id(), result: message.result }
  const values = list(message.values, 'message.values', (value) => value)
  return { ...(message.id !== undefined && { id: id() }), method: text(message.method, 'message.method'), values }
}

/** The form in which errors cross a channel. */
export interface ErrorCodec {
  encode(error: unknown): unknown
  decode(encoded: unknown): Error
}

const MESSAGE_ONLY: ErrorCodec = { encode: messageOf, decode: (message) => new Error(String(message)) }

/** One end of a channel with typed calls in both directions. It checks the form of messages, but not arguments or results. */
export class Rpc<Own extends Methods<Own>, Other extends Methods<Other>> {
  readonly #send: (message: RpcMessage) => void
  readonly #own: Own
  readonly #errors: ErrorCodec
  readonly #pending = new PendingCalls<unknown>()
  #lastId = 0
  #endedBy: Error | undefined

  constructor(send: (message: RpcMessage) => void, own: Own, errors = MESSAGE_ONLY) {
    this.#send = send
    this.#own = own
    this.#errors = errors
  }

  /** Takes a message of the other end. Rejects only if it is malformed, or is a notification that fails. */
  async receive(raw: unknown): Promise<void> {
    const message = parseMessage(raw)
    if ('error' in message) return this.#pending.reject(message.id, this.#errors.decode(message.error))
    if (!('method' in message)) return this.#pending.resolve(message.id, message.result)
    const { id, method, values } = message
    try {
      if (method in Object.prototype || typeof this.#own[method as keyof Own] !== 'function')
        invalidField('message.method', 'a declared method')
      const result = await this.#own[method as keyof Own](...(values as never[]))
      if (id !== undefined) this.#send({ id, result })
    } catch (error) {
      if (id === undefined) throw error
      this.#send({ id, error: this.#errors.encode(error) })
    }
  }

  call<M extends keyof Other>(method: M, ...values: Parameters<Other[M]>): Promise<Awaited<ReturnType<Other[M]>>> {
    if (this.#endedBy !== undefined) return Promise.reject(this.#endedBy)
    const id = ++this.#lastId
    return this.#pending.call(id, () => this.#send({ id, method: String(method), values })) as Promise<never>
  }

  /** Calls a method without waiting for a response. */
  notify<M extends keyof Other>(method: M, ...values: Parameters<Other[M]>): void {
    this.#send({ method: String(method), values })
  }

  get hasEnded(): boolean {
    return this.#endedBy !== undefined
  }

  /** Rejects all pending and later calls, as the other end is gone. */
  end(error: Error): void {
    this.#endedBy = error
    this.#pending.rejectAll(error)
  }
}
