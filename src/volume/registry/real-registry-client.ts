/**
 * The registry as other processes serve it (`real-registry-server.ts`). Any of the servers will do: when one does not answer,
 * the request goes to the next one.
 */

import type { Socket } from 'node:net'
import { dirname } from 'node:path'
import { onLines } from '../../ipc/lines.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { PendingCalls } from '../../ipc/rpc.ts'
import { type ErrorCode, VolumeError } from '../../protocol/errors.ts'
import { LINE_CHARS_MAX, type RegistryAnswer, type RegistryRequest } from './real-registry-server.ts'
import type { Cell, CellChanges, Registry } from './registry.ts'

/** Short, as a server that hangs delays a failover by this. Usually an answer takes less than a millisecond. */
const READ_MS_MAX = 100
/** A change waits for a flush of the disk. */
const CHANGE_MS_MAX = 500

/** No answer: the request may have been carried out. */
class NoAnswer extends Error {}

class Connection {
  readonly #socket: Socket
  readonly #pending = new PendingCalls<unknown>()
  #nextId = 0

  /** @throws Error when no server listens there */
  constructor(path: string) {
    this.#socket = connectLocally(path)
    // A connection without requests does not keep the process running.
    this.#socket.unref()
    this.#socket.on('error', () => this.#socket.destroy())
    this.#socket.once('close', () => this.#pending.rejectAll(new NoAnswer()))
    onLines(this.#socket, LINE_CHARS_MAX, (line) => this.#onAnswer(JSON.parse(line) as RegistryAnswer))
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed
  }

  #onAnswer(answer: RegistryAnswer): void {
    if ('error' in answer)
      this.#pending.reject(answer.id, new VolumeError(answer.error.code as ErrorCode, answer.error.message))
    else this.#pending.resolve(answer.id, answer.answer)
  }

  /** @throws NoAnswer; VolumeError of the registry */
  async request(request: RegistryRequest): Promise<unknown> {
    const id = this.#nextId++
    const late = setTimeout(() => this.#socket.destroy(), request.do === 'cas' ? CHANGE_MS_MAX : READ_MS_MAX)
    try {
      return await this.#pending.call(id, () => this.#socket.write(`${JSON.stringify({ id, ...request })}\n`))
    } finally {
      clearTimeout(late)
    }
  }

  close(): void {
    this.#socket.destroy()
  }
}

export class RegistryClient implements Registry {
  readonly sockets: string
  readonly #paths: readonly [string, ...string[]]
  readonly #openFallback: () => Promise<Registry>
  readonly #prefersFallback: () => boolean
  /** The server that answered last. */
  #current = 0
  #connection: Connection | undefined

  /**
   * @param paths of the servers' sockets, which are in the folder where the storage nodes listen, too
   * @param openFallback the registry to use when no server answers
   * @param prefersFallback whether a request goes to the fallback at once
   */
  constructor(
    paths: readonly [string, ...string[]],
    openFallback: () => Promise<Registry>,
    prefersFallback = () => false,
  ) {
    this.#paths = paths
    this.sockets = dirname(paths[0])
    this.#openFallback = openFallback
    this.#prefersFallback = prefersFallback
  }

  get spansHosts(): boolean {
    return this.#prefersFallback()
  }

  async get(key: string): Promise<Cell | undefined> {
    return ((await this.#request({ do: 'get', key })) as Cell | null) ?? undefined
  }

  /**
   * When a server did not answer, the next one may find that the change was made already, and this returns false. To the
   * caller that looks like a change by another process: it reads the cell again, as it must in any case.
   */
  async cas(key: string, expected: number, value: string | null): Promise<boolean> {
    return (await this.#request({ do: 'cas', key, expected, value })) as boolean
  }

  async list(prefix: string): Promise<string[]> {
    return (await this.#request({ do: 'list', prefix })) as string[]
  }

  async changes(prefix: string, after: number): Promise<CellChanges> {
    try {
      return (await this.#request({ do: 'changes', prefix, after })) as CellChanges
    } catch (error) {
      // Zones of an earlier version, which may still run, do not know this request.
      if (!(error instanceof VolumeError) || error.code !== 'BadRequest') throw error
      return (await this.#openFallback()).changes(prefix, after)
    }
  }

  async #request(request: RegistryRequest): Promise<unknown> {
    for (let tries = 0; tries < this.#paths.length && !this.#prefersFallback(); tries++) {
      const connection = this.#connect()
      try {
        if (connection !== undefined) return await connection.request(request)
      } catch (error) {
        if (!(error instanceof NoAnswer)) throw error
      }
      // Unless another request has noticed it first.
      if (this.#connection === connection) this.#useNext()
    }
    const fallback = await this.#openFallback()
    if (request.do === 'get') return fallback.get(request.key)
    if (request.do === 'list') return fallback.list(request.prefix)
    if (request.do === 'changes') return fallback.changes(request.prefix, request.after)
    return fallback.cas(request.key, request.expected, request.value)
  }

  #connect(): Connection | undefined {
    if (this.#connection?.isOpen === true) return this.#connection
    try {
      this.#connection = new Connection(this.#paths[this.#current] as string)
    } catch {
      this.#connection = undefined
    }
    return this.#connection
  }

  #useNext(): void {
    this.#connection?.close()
    this.#connection = undefined
    this.#current = (this.#current + 1) % this.#paths.length
  }

  close(): void {
    this.#connection?.close()
  }
}
