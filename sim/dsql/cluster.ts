/** The processes of a simulated DSQL cluster, and what restarts them. */
import { AdjudicatorServer } from '../../src/dsql/adjudicator/adjudicator-server.ts'
import { reportFailure } from '../../src/dsql/adjudicator/apply-failures.ts'
import type { Entry } from '../../src/dsql/interface/entry.ts'
import type { Faults } from '../../src/dsql/interface/server-options.ts'
import type { Timeline } from '../global/timeline.ts'
import { type JournalStep, ModelJournal } from './model-journal.ts'
import { ModelSocket } from './model-socket.ts'
import { SimServer } from './server.ts'

export type Step = JournalStep | 'prepared' | 'before commit' | 'committed'

/** The chance that a connection reaches a fenced adjudicator which still runs, by an outdated address. */
const OLD_ADDRESS_CHANCE = 0.3
const FLUSH_MS = 200

interface Adjudicator {
  readonly server: AdjudicatorServer
  readonly sockets: ModelSocket[]
}

export class DsqlCluster {
  readonly timeline: Timeline
  readonly faults: Faults
  readonly journal: ModelJournal
  readonly #networkMsMax: number
  readonly #leaseMs: number
  readonly #retentionMs: number
  /** The running adjudicators, in the order of their starts. */
  #adjudicators: Adjudicator[] = []
  #starts = 0
  readonly processors: SimServer[]
  base: SimServer
  /** All servers that were ever started. */
  readonly servers: SimServer[] = []
  /** The content of the base's volume, which lags behind its server. */
  durable: readonly Entry[] = []
  /** Called at the steps of a commit, with its processor if the step belongs to one. */
  reach: (step: Step, processor?: SimServer) => void = () => {}
  /** Called after each commit in the PostgreSQL of a server. */
  onCommit: (server: SimServer) => void = () => {}

  constructor(timeline: Timeline, faults: Faults) {
    const { random } = timeline
    this.timeline = timeline
    this.faults = faults
    this.journal = new ModelJournal(timeline, (step) => this.reach(step))
    this.#networkMsMax = random.pick([0.5, 5, 40])
    this.#leaseMs = random.pick([0, 50, 300])
    this.#retentionMs = random.pick([0, 1000, 60_000])
    this.startAdjudicator()
    this.base = this.#startServer('base', [])
    this.processors = Array.from({ length: random.between(2, 3) }, (_, i) => this.#startServer(`processor ${i}`, []))
    setInterval(() => {
      if (this.base.isUp) this.durable = [...this.base.postgres.committed]
    }, FLUSH_MS)
  }

  #startServer(name: string, entries: readonly Entry[]): SimServer {
    const server = new SimServer(this, name, entries)
    this.servers.push(server)
    return server
  }

  /** Kills a server, and starts another on the present content of the base's volume. */
  replace(server: SimServer): void {
    if (!server.isUp) return
    server.kill()
    const { name } = server
    const branch = this.durable
    this.timeline.after(this.timeline.random.magnitude(1, 1500), () => {
      const next = this.#startServer(name, branch)
      if (server === this.base) this.base = next
      else this.processors[this.processors.indexOf(server)] = next
    })
  }

  /** Lets the base fail at its next entry, for a passing cause. The report is sent once, and may be late or lost. */
  failBase(): void {
    if (!this.base.isUp || this.#adjudicators.length === 0) return
    const failure = { base: 'base', position: this.base.position + 1, reason: 'the disk is full' }
    this.replace(this.base)
    void reportFailure(this.connect().stream, failure)
  }

  /** Opens the journal, which fences the running adjudicators without telling them. */
  startAdjudicator(): void {
    const start = ++this.#starts
    AdjudicatorServer.start({
      journal: this.journal.open(),
      leaseMs: this.#leaseMs,
      retentionMs: this.#retentionMs,
      faults: this.faults,
      nowMs: () => this.timeline.nowMs,
      log: (line) => this.timeline.trace.line(`adjudicator ${start}`, line),
    }).then(async (server) => {
      this.#adjudicators.push({ server, sockets: [] })
      const error = await server.ended
      this.#adjudicators = this.#adjudicators.filter((each) => each.server !== server)
      if (error === undefined) return
      if (start === this.#starts) this.timeline.fail(error)
      this.timeline.count('fenced adjudicator stopped')
    }, this.timeline.fail)
  }

  /** @param isSilent whether its host is lost too, so that nobody sees its connections end @returns false if none runs */
  killAdjudicator(isSilent: boolean): boolean {
    const adjudicator = this.#adjudicators.pop()
    if (adjudicator === undefined) return false
    if (isSilent) for (const socket of adjudicator.sockets) socket.cut()
    adjudicator.server.close()
    this.timeline.after(this.timeline.random.magnitude(1, 300), () => this.startAdjudicator())
    return true
  }

  /** The ends of all open connections. */
  get sockets(): ModelSocket[] {
    const ofServers = [this.base, ...this.processors].flatMap(({ socket }) => socket ?? [])
    return [...ofServers, ...this.#adjudicators.flatMap(({ sockets }) => sockets)].filter((each) => !each.destroyed)
  }

  /** @throws Error if no adjudicator runs */
  connect(): ModelSocket {
    const { random } = this.timeline
    const all = this.#adjudicators
    const adjudicator = all.length > 1 && random.chance(OLD_ADDRESS_CHANCE) ? random.pick(all) : all.at(-1)
    if (adjudicator === undefined) throw REFUSED
    const [near, far] = ModelSocket.pair(this.timeline, this.#networkMsMax)
    adjudicator.sockets.push(far)
    adjudicator.server.accept(far.stream)
    return near
  }
}

const REFUSED = new Error('the connection was refused')
