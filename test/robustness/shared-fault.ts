/** Injects one fault for several workloads: when all are ready for it, and until none needs it any more. */
import type { Injected } from './scenario.ts'

export class SharedFault<R extends object> {
  /** Resolves when the fault is healed, and the topology has recovered. */
  readonly ended: Promise<unknown>
  readonly #injected: Promise<Injected<R>>
  readonly #gates: ReadonlyMap<string, Record<'ready' | 'done', PromiseWithResolvers<void>>>

  constructor(workloads: readonly string[], inject: () => Promise<Injected<R>>, recovered: () => Promise<unknown>) {
    this.#gates = new Map(
      workloads.map((name) => [name, { ready: Promise.withResolvers(), done: Promise.withResolvers() }]),
    )
    const all = (gate: 'ready' | 'done') => Promise.all(this.#gates.values().map((each) => each[gate].promise))
    this.#injected = all('ready').then(inject)
    this.ended = this.#injected.then((fault) => all('done').then(() => fault.heal())).then(recovered)
  }

  /** A workload that fails does not hold up the others. */
  async run(workload: string, across: (inject: () => Promise<Injected<R>>) => Promise<unknown>): Promise<void> {
    const { ready, done } = this.#gates.get(workload)!
    const heal = (): Promise<unknown> => {
      done.resolve()
      return this.ended
    }
    let hasInjected = false
    try {
      await across(async () => {
        hasInjected = true
        ready.resolve()
        return { ...(await this.#injected), heal }
      })
      if (!hasInjected) throw new Error(`${workload} has not waited for the fault`)
    } finally {
      ready.resolve()
      done.resolve()
    }
  }
}
