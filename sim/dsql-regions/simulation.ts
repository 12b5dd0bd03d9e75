/**
 * The simulation of one seed of a DSQL journal in two regions and a witness. Three phases follow each other: any faults; one region
 * cut off, in which the others must go on; no faults, in which all copies must become equal.
 */
import { type Message, othersOf } from '../../src/dsql/regions/replication.ts'
import { Stall, Violation } from '../oracle.ts'
import type { Random } from '../random.ts'
import { createRunSeed, type ScenarioDependencies } from '../scenario.ts'
import { type Entry, SimCopy, type SimCopyDependencies } from './sim-copy.ts'

const PEERS = ['east', 'west'] as const
const WITNESS = 'witness'
const FAULTS_MS = 40_000
/** Longer than an election, so that messages arrive in a later term. */
const LATE_MS_MAX = 8000
const FAULT_MS_MAX = 6000
/** An election, a second one if the witness has won, and catching up. */
const RECOVERY_MS_MAX = 30_000

class RegionsSimulation implements SimCopyDependencies {
  readonly random: Random
  readonly count: (what: string) => void
  /** The journal as clients know it. */
  readonly acknowledged: Entry[] = []
  readonly #dependencies: ScenarioDependencies
  readonly #copies: readonly SimCopy[]
  readonly #leaders = new Map<number, string>()
  /** The ends of partitions, by direction. */
  readonly #cutUntilMs = new Map<string, number>()
  readonly #delayMs: number
  readonly #thinkMsMax: number
  #chances = { loss: 0, repeat: 0, late: 0, wrongTick: 0 }
  #isWriting = true
  #entries = 0

  constructor(dependencies: ScenarioDependencies) {
    this.#dependencies = dependencies
    this.random = dependencies.random
    this.count = dependencies.count
    this.#delayMs = this.random.pick([1, 40, 150])
    this.#thinkMsMax = this.random.pick([60, 300, 3000])
    this.#copies = [...PEERS, WITNESS].map((self) => new SimCopy(this, { self, peers: PEERS, witness: WITNESS }))
  }

  // -------------------------------------------------------------- what the copies use

  get nowMs(): number {
    return this.#dependencies.events.nowUs / 1000
  }

  after(ms: number, action: () => void): void {
    this.#dependencies.events.after(Math.ceil(ms * 1000), action)
  }

  /** While there are faults, clocks race and stand still. */
  clockRate(): number {
    if (!this.random.chance(this.#chances.wrongTick)) return 1
    return this.random.chance(0.98) ? 0.05 : 40
  }

  thinkMs(): number {
    return this.random.below(this.#thinkMsMax)
  }

  newEntries(): Entry[] {
    return Array.from({ length: this.#isWriting ? this.random.pick([0, 0, 1, 1, 4]) : 0 }, () => ++this.#entries)
  }

  send(from: string, to: string, message: Message<Entry>): void {
    const { random } = this
    const { loss, repeat, late } = this.#chances
    if (this.nowMs < (this.#cutUntilMs.get(`${from} ${to}`) ?? 0) || random.chance(loss)) return
    const receiver = this.#copies.find(({ name }) => name === to) as SimCopy
    for (let copies = random.chance(repeat) ? 2 : 1; copies > 0; copies--) {
      const ms = random.chance(late) ? random.below(LATE_MS_MAX) : this.#delayMs * (1 + random.fraction())
      this.after(ms, () => receiver.receive(from, message))
    }
  }

  // -------------------------------------------------------------- the rules

  noteLeader(name: string, term: number): void {
    this.#dependencies.trace.line(name, `leads term ${term}`)
    this.count(name === WITNESS ? 'the witness leads' : 'a region leads')
    if (this.#leaders.has(term)) throw new Violation('a term has one leader', `${name} leads term ${term}, too`)
    this.#leaders.set(term, name)
  }

  acknowledge(leader: SimCopy, end: number): void {
    const { acknowledged } = this
    if (end > acknowledged.length) this.#dependencies.trace.line(leader.name, `acknowledges ${end}`)
    acknowledged.push(...leader.entries.slice(acknowledged.length, end))
    if (!this.#has(leader, end)) throw new Violation('no acknowledged entry is lost', `${leader.name} at ${end}`)
    if (this.#copies.filter((copy) => this.#has(copy, acknowledged.length)).length < 2)
      throw new Violation('acknowledged entries are in two regions', `at ${acknowledged.length}`)
  }

  /** Whether a copy has the acknowledged entries up to a position. */
  #has({ entries }: SimCopy, end: number): boolean {
    if (entries.length < end) return false
    for (let index = 0; index < end; index++) if (entries[index] !== this.acknowledged[index]) return false
    return true
  }

  // -------------------------------------------------------------- the phases

  /** @returns whether the condition came true in time */
  #runUntil(condition: () => boolean, msMax: number): boolean {
    const endMs = this.nowMs + msMax
    // All copies may be down.
    this.after(msMax, () => {})
    while (!condition()) if (this.nowMs >= endMs || !this.#dependencies.events.step()) return false
    return true
  }

  #cut(from: string, others: readonly string[], ms: number, isOneWay = false): void {
    for (const to of others) {
      this.#cutUntilMs.set(`${from} ${to}`, this.nowMs + ms)
      if (!isOneWay) this.#cutUntilMs.set(`${to} ${from}`, this.nowMs + ms)
    }
  }

  #disturb(): void {
    const { random } = this
    const leader = this.#copies.find(({ state }) => state?.role.is === 'leader')
    const copy = leader !== undefined && random.chance(0.5) ? leader : random.pick(this.#copies)
    const others = othersOf({ self: copy.name, peers: PEERS, witness: WITNESS })
    const ms = random.below(FAULT_MS_MAX)
    const what = random.pick(['crash', 'restart', 'isolation', 'partition', 'stalled disk', 'freeze'])
    this.#dependencies.trace.line(copy.name, `${what} for ${ms} ms`)
    this.count(what)
    if (what === 'isolation') this.#cut(copy.name, others, ms)
    else if (what === 'partition') this.#cut(copy.name, [random.pick(others)], 2 * ms, random.chance(0.5))
    else if (what === 'stalled disk') copy.stalledUntilMs = this.nowMs + ms
    else if (what === 'freeze') copy.frozenUntilMs = this.nowMs + ms
    else {
      copy.crash()
      this.after(what === 'crash' ? ms : 0, () => copy.start())
    }
  }

  #runFaults(): void {
    const { random } = this
    const rate = (): number => random.pick([0, 0, 0.02, 0.2])
    this.#chances = { loss: rate(), repeat: rate(), late: rate(), wrongTick: random.pick([0, 0, 0.3, 1]) }
    const everyMs = random.magnitude(500, 5000)
    while (this.nowMs < FAULTS_MS) {
      this.#runUntil(() => false, random.below(2 * everyMs))
      this.#disturb()
    }
    this.#chances = { loss: 0, repeat: 0, late: 0, wrongTick: 0 }
  }

  #runWithoutOneRegion(): void {
    const lost = this.random.pick(this.#copies)
    this.#dependencies.trace.line(lost.name, 'is cut off for a long time')
    this.#cutUntilMs.clear()
    this.#cut(lost.name, [...PEERS, WITNESS], Number.POSITIVE_INFINITY)
    // Messages that are on their way can still be answered.
    this.#runUntil(() => false, LATE_MS_MAX)
    const wanted = this.acknowledged.length + 1
    const msMax = RECOVERY_MS_MAX + 20 * this.#thinkMsMax
    if (!this.#runUntil(() => this.acknowledged.length >= wanted, msMax))
      throw new Stall('two regions go on without the third', `nothing is acknowledged without ${lost.name}`)
  }

  #converge(): void {
    this.#cutUntilMs.clear()
    this.#isWriting = false
    const isEqual = (copy: SimCopy): boolean =>
      copy.entries.length === this.acknowledged.length && this.#has(copy, copy.entries.length)
    if (!this.#runUntil(() => this.#copies.every(isEqual), RECOVERY_MS_MAX))
      throw new Stall('all copies become equal', this.#copies.map(({ entries }) => entries.length).join())
    if (this.#copies.some(({ trimmed }) => trimmed > 0)) this.count('trimmed')
  }

  run(): void {
    for (const copy of this.#copies) copy.start()
    this.#runFaults()
    this.#runWithoutOneRegion()
    this.#converge()
  }
}

export const runSeed = createRunSeed(async (dependencies) => new RegionsSimulation(dependencies).run())
