/**
 * Makes starts of instances safe to repeat. A client sends a request again when it has lost its connection, and a new manager may
 * ask for what the agent is still doing for the last one.
 */
import type { InstanceProcesses } from './instance-processes.ts'
import type { StartRequest, StopMode } from './interface/host-agent.ts'

type Instances = Pick<InstanceProcesses, 'seen' | 'start' | 'promote' | 'end' | 'remove'>

export class InstanceRequests {
  readonly #instances: Instances
  /** A promise for each instance, which settles when all of its requests so far have. */
  readonly #unfinished = new Map<string, Promise<unknown>>()

  constructor(instances: Instances) {
    this.#instances = instances
  }

  #track(name: string, work: Promise<void>): Promise<void> {
    const all = Promise.allSettled([this.#unfinished.get(name), work]).then(() => {
      if (this.#unfinished.get(name) === all) this.#unfinished.delete(name)
    })
    this.#unfinished.set(name, all)
    return work
  }

  /** Waits for earlier requests. Does nothing if this run is running. Another run is promoted in place, or ended first. */
  start(request: StartRequest): Promise<void> {
    return this.#track(request.name, this.#start(request, this.#unfinished.get(request.name)))
  }

  async #start(request: StartRequest, earlier: Promise<unknown> | undefined): Promise<void> {
    if (earlier !== undefined) await earlier
    const seen = this.#instances.seen().get(request.name)
    if (seen?.phase === 'running') {
      if (seen.run === request.run) return
      const isPromoted = request.role === 'writer' && seen.report?.promotion !== undefined
      if (isPromoted && (await this.#instances.promote(request))) return
      await this.#instances.end(request.name, isPromoted ? 'kill' : 'hand-over')
    }
    await this.#instances.start(request)
  }

  /** Does not wait for earlier requests: a kill must overtake a clean stop. */
  end(name: string, how: StopMode): Promise<void> {
    return this.#track(name, this.#instances.end(name, how))
  }

  remove(name: string): Promise<void> {
    return this.#track(name, this.#instances.remove(name))
  }
}
