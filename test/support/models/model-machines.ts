/** The machines of `cluster-model.ts`, and what its control plane observes of them. */

import type { Random } from '../../../sim/random.ts'
import type { ObservedMachine } from '../../../src/host/interface/observed-machine.ts'
import { TIMEOUTS } from '../../../src/instance/failure-detection/timeouts.ts'
import { observedMachine } from '../fakes/cluster-records.ts'

const { hostSilentMs } = TIMEOUTS.dedicated

const NEVER = Number.NEGATIVE_INFINITY

/** Every machine has every release. */
class AllReleases extends Set<string> {
  override has(): boolean {
    return true
  }
}

interface Link {
  isUp: boolean
  /** When the control plane notices the last change. */
  noticedMs: number
}

export class ModelMachines {
  observed: readonly ObservedMachine[] = []
  readonly #random: Random
  readonly #links = new Map<string, Link>()
  #addresses = 0

  constructor(random: Random, zones: readonly string[]) {
    this.#random = random
    for (const zone of zones) this.#add(zone, { contact: 'answers' })
  }

  #add(zone: string, change: Partial<ObservedMachine>, noticedMs = 0): void {
    const machine = observedMachine(this.#links.size, zone, { releases: new AllReleases(), answeredAtMs: 0, ...change })
    this.#links.set(machine.name, { isUp: true, noticedMs })
    this.observed = [...this.observed, machine]
  }

  #change(name: string, change: Partial<ObservedMachine>): void {
    this.observed = this.observed.map((each) => (each.name === name ? { ...each, ...change } : each))
  }

  machines(): readonly ObservedMachine[] {
    return this.observed
  }

  setMaintenance(name: string, maintenance: ObservedMachine['maintenance']): void {
    this.#change(name, { maintenance })
  }

  find(name: string): ObservedMachine | undefined {
    return this.observed.find((each) => each.name === name)
  }

  /** An address for an instance. */
  newAddress(): string {
    return `127.20.0.${++this.#addresses}`
  }

  /** Whether requests and reports get through. */
  isReachable(name: string): boolean {
    return this.find(name)?.contact === 'answers' && this.#links.get(name)?.isUp === true
  }

  join(zone: string, nowMs: number): void {
    this.#add(zone, { contact: 'unknown' }, nowMs + 500)
  }

  /** Like the commands, `drain` and `remove` leave one active machine. */
  #isLast(name: string): boolean {
    return !this.observed.some((each) => each.name !== name && each.state === 'active')
  }

  drain(name: string): void {
    if (!this.#isLast(name)) this.#change(name, { state: 'draining' })
  }

  remove(name: string): void {
    if (!this.#isLast(name)) this.observed = this.observed.filter((each) => each.name !== name)
  }

  setLink(name: string, isUp: boolean, nowMs: number): void {
    if (this.#links.get(name)?.isUp !== !isUp) return
    const delayMs = isUp ? this.#random.between(0, 1000) : hostSilentMs - this.#random.between(0, 500)
    this.#links.set(name, { isUp, noticedMs: nowMs + delayMs })
  }

  /** A new control plane has heard from no machine. */
  forget(nowMs: number): void {
    for (const [name, { isUp }] of this.#links) {
      this.#change(name, { contact: 'unknown', sinceMs: NEVER, answeredAtMs: NEVER })
      this.#links.set(name, { isUp, noticedMs: nowMs + (isUp ? this.#random.between(0, 1000) : hostSilentMs) })
    }
  }

  /** @returns the machines that have sent their state or fallen silent now */
  notice(nowMs: number): readonly ObservedMachine[] {
    const changed = this.observed.flatMap(({ name, contact: before }) => {
      const { isUp, noticedMs } = this.#links.get(name) as Link
      const contact = isUp ? 'answers' : 'silent'
      if (nowMs < noticedMs || contact === before) return []
      this.#change(name, { contact, sinceMs: nowMs })
      return this.find(name) ?? []
    })
    for (const { name } of this.observed) if (this.isReachable(name)) this.#change(name, { answeredAtMs: nowMs })
    return changed
  }
}
