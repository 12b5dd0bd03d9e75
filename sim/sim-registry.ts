/**
 * A simulated registry service: calls take time, replies may be lost after a change was made, and the service may be
 * unavailable. A run has one store of cells, and one client for each process.
 */
import { VolumeError } from '../src/protocol/errors.ts'
import type { Cell, CellChanges, Registry } from '../src/volume/registry/registry.ts'
import { changesIn } from '../test/support/fakes/memory-registry.ts'
import type { EventQueue } from './events.ts'
import type { Random } from './random.ts'
import type { Trace } from './trace.ts'

export interface RegistryOptions {
  readonly delayUsMax: number
  /** Share of calls whose reply is lost after they were executed. */
  readonly lostReplyChance: number
  /** The caller's timeout. */
  readonly timeoutUs: number
}

/** A registry without faults. */
export const CALM_REGISTRY: RegistryOptions = { delayUsMax: 500, lostReplyChance: 0, timeoutUs: 200_000 }

/** The beginning of the message of a timeout. */
export const NO_ANSWER = 'the registry did not answer'

/** A few records, so that changes and faults also happen between two pages. */
const PAGE_CHARS = 2_000

/** The cells. Every change is reported immediately, before the caller gets the reply. */
export class RegistryStore {
  readonly #cells = new Map<string, Cell>()
  readonly #changed: (key: string, value: string | null) => void
  #version = 0
  /** While the service is unavailable, calls and replies are lost. */
  state: 'available' | 'unavailable' = 'available'
  spansHosts = false

  constructor(changed: (key: string, value: string | null) => void) {
    this.#changed = changed
  }

  get(key: string): Cell | undefined {
    return this.#cells.get(key)
  }

  cas(key: string, expected: number, value: string | null): boolean {
    if ((this.#cells.get(key)?.version ?? 0) !== expected) return false
    if (value === null) this.#cells.delete(key)
    else this.#cells.set(key, { value, version: ++this.#version })
    this.#changed(key, value)
    return true
  }

  list(prefix: string): string[] {
    return [...this.#cells.keys()].filter((key) => key.startsWith(prefix)).sort()
  }

  changes(prefix: string, after: number): CellChanges {
    return changesIn(this.#cells, prefix, after, PAGE_CHARS)
  }
}

export interface RegistryClientOptions {
  readonly name: string
  readonly store: RegistryStore
  readonly events: EventQueue
  readonly random: Random
  readonly trace: Trace
  readonly options: RegistryOptions
  /** Called after a promise was settled, so that its callbacks can run. */
  readonly onSettled: () => void
}

export class SimRegistry implements Registry {
  readonly #client: RegistryClientOptions
  #options: RegistryOptions
  #state: 'open' | 'crashed' = 'open'

  constructor(client: RegistryClientOptions) {
    this.#client = client
    this.#options = client.options
  }

  /** Changes the behaviour, for example at the end of all faults. */
  set options(options: RegistryOptions) {
    this.#options = options
  }

  get spansHosts(): boolean {
    return this.#client.store.spansHosts
  }

  /** The process has crashed: it gets no replies, but its calls may still be executed. */
  crash(): void {
    this.#state = 'crashed'
  }

  get(key: string): Promise<Cell | undefined> {
    return this.#call(`get ${key}`, (store) => store.get(key))
  }

  cas(key: string, expected: number, value: string | null): Promise<boolean> {
    return this.#call(`cas ${key} ${expected}`, (store) => store.cas(key, expected, value))
  }

  list(prefix: string): Promise<string[]> {
    return this.#call(`list ${prefix}`, (store) => store.list(prefix))
  }

  changes(prefix: string, after: number): Promise<CellChanges> {
    return this.#call(`changes ${prefix} ${after}`, (store) => store.changes(prefix, after))
  }

  #call<T>(what: string, action: (store: RegistryStore) => T): Promise<T> {
    const { name, store, events, random, trace, onSettled } = this.#client
    const { delayUsMax, lostReplyChance, timeoutUs } = this.#options
    // Remaining code of a crashed process has no effects.
    if (this.#state === 'crashed') return new Promise(() => {})
    return new Promise((resolve, reject) => {
      let settled = false
      const settle = (how: string, action: () => void): void => {
        if (settled || this.#state === 'crashed') return
        settled = true
        trace.line(name, `registry ${what}: ${how}`)
        action()
        onSettled()
      }
      events.after(random.below(delayUsMax) + 1, () => {
        if (store.state === 'unavailable') return
        const result = action(store)
        if (random.chance(lostReplyChance)) return
        events.after(random.below(delayUsMax) + 1, () => {
          if (store.state === 'available') settle(shown(result), () => resolve(result))
        })
      })
      events.after(timeoutUs, () => {
        settle('timed out', () => reject(new VolumeError('TimedOut', `${NO_ANSWER} ${what}`)))
      })
    })
  }
}

function shown(result: unknown): string {
  if (result === undefined) return 'nothing'
  if (typeof result === 'object' && result !== null && 'version' in result) return `version ${result.version}`
  if (typeof result === 'object' && result !== null && 'count' in result) return `${result.count} cells`
  const text = String(result)
  return text.length <= 100 ? text : `${text.slice(0, 100)}...`
}
