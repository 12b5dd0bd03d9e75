/** The calls between the region and the thread of its links, in both directions. */
import type { Home } from '../host/home/home.ts'
import type { PeerCredentials } from '../host/peers/membership.ts'
import { describeError, parseError } from './connection/call-channel.ts'
import { LinkError } from './interface/link-error.ts'
import type { LinkAddress, PairedRegion } from './interface/paired-region.ts'
import type { Secondary, SecondaryProgress } from './interface/region-links.ts'
import type { ShippedCluster } from './shipping/real-shippers.ts'

export interface ThreadSettings {
  readonly home: Home
  /** @see ShippersOptions.keptBytesMax */
  readonly keptBytesMax: number | undefined
}

export interface LinkConfiguration {
  readonly credentials: PeerCredentials
  readonly listen: LinkAddress
  readonly regions: readonly PairedRegion[]
  readonly clusters: readonly ShippedCluster[]
}

export interface ThreadMethods {
  /** @returns the code of the error with which listening has failed; the rest is in force anyway */
  configure(configuration: LinkConfiguration): string | null | Promise<string | null>
  close(): Promise<void>
}

export interface RegionMethods {
  /** @see RegionCallHandler */
  serve(region: string | null, name: string, argument: unknown): Promise<unknown>
  /** Returns whether a paired region may open a tunnel. */
  admitsTunnel(region: string, name: string): boolean
  /** @param source the resource id of the cluster that the region copies */
  onCopyBegun(region: string, source: string): void
  onProgress(progress: readonly SecondaryProgress[]): void
  onLogLost(secondary: Secondary, reason: string): void
  onProblem(source: string, message: string): void
}

type Methods<T> = { readonly [M in keyof T]: (...values: never[]) => unknown }

type Message = { readonly id: number } & (
  | { readonly method: string; readonly values: readonly unknown[] }
  | { readonly result: unknown }
  | { readonly error: unknown }
)

interface Port {
  postMessage(message: Message): void
}

/** One end of the port between two threads. */
export class ThreadCalls<Own extends Methods<Own>, Other extends Methods<Other>> {
  readonly #port: Port
  readonly #own: Own
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  #calls = 0
  #hasEnded = false

  constructor(port: Port, own: Own) {
    this.#port = port
    this.#own = own
  }

  async receive(message: Message): Promise<void> {
    const { id } = message
    if ('result' in message) return this.#pending.get(id)?.resolve(message.result)
    if ('error' in message) return this.#pending.get(id)?.reject(parseError(message.error))
    try {
      const result = await this.#own[message.method as keyof Own](...(message.values as never[]))
      this.#port.postMessage({ id, result })
    } catch (error) {
      this.#port.postMessage({ id, error: describeError(error) })
    }
  }

  /** @throws LinkError */
  async call<M extends keyof Other>(
    method: M,
    ...values: Parameters<Other[M]>
  ): Promise<Awaited<ReturnType<Other[M]>>> {
    const id = ++this.#calls
    const pending = Promise.withResolvers<unknown>()
    this.#pending.set(id, pending)
    if (this.#hasEnded) this.end()
    else this.#port.postMessage({ id, method: String(method), values })
    return pending.promise.finally(() => this.#pending.delete(id)) as Promise<never>
  }

  /** Rejects all calls, as the other thread has ended. */
  end(): void {
    this.#hasEnded = true
    for (const { reject } of this.#pending.values()) reject(new LinkError('NoAnswer', 'the links are being restarted'))
  }
}
