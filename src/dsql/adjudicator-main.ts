/**
 * The program of the base of a DSQL cluster: the adjudicator, and the applier of the base. Opening the journal fences an earlier
 * adjudicator. Commits continue while PostgreSQL restarts.
 */
import { type Duplex, duplexPair } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '../system/user-error.ts'
import { volumeField } from '../volume/records/record-fields.ts'
import { openRegistry } from '../volume/registry/real-registry.ts'
import { openFleet } from '../volume/tcp-fleet.ts'
import { AdjudicatorServer } from './adjudicator/adjudicator-server.ts'
import { acceptProcessors } from './adjudicator-connections.ts'
import { VolumeJournal } from './journal/volume-journal.ts'
import type { Base } from './processor/base.ts'
import { Program } from './program.ts'

/** The pause after the applier has failed. The supervisor may not have noticed yet that PostgreSQL has ended. */
const RETRY_MS = 250
/** The longest pause, for an applier that fails again and again. */
const RETRY_MS_MAX = 10_000

type Adjudicator = Pick<AdjudicatorServer, 'accept' | 'ended'> & { readonly position: number | null }

async function startAdjudicator({ settings, log }: Program): Promise<Adjudicator> {
  if (settings.region !== undefined) {
    // The journal spans regions, and has its adjudicator in a process of the region.
    const port = new (await import('./regions/copy-port.ts')).CopyPort()
    return { accept: (stream) => void port.accept(stream), position: null, ended: new Promise(() => {}) }
  }
  const { volumes } = openFleet(await openRegistry(settings.registry))
  const journal = await VolumeJournal.open(volumes, volumeField(settings.journal, 'settings.journal'))
  return AdjudicatorServer.start({ journal, log })
}

/** Keeps the base applying the journal, and carries out requests that it catch up. */
class BaseApplier {
  base: Base | undefined
  /** @see ProgramReport.caughtUp */
  caughtUp: string | undefined
  /** The last failure, and the position at which it happened; null: at the start. */
  #failure: { readonly message: string; readonly position: number | null } | undefined
  /** Whether PostgreSQL has ended since the applier was last started, which explains a failure. */
  #hasDatabaseEnded = false
  readonly #program: Program
  readonly #connect: () => Duplex

  constructor(program: Program, connect: () => Duplex) {
    this.#program = program
    this.#connect = connect
    program.onChange(() => {
      if (!program.settings.isDatabaseRunning) this.#hasDatabaseEnded = true
      void this.#catchUp()
    })
  }

  /** @see ProgramReport.problem */
  get problem(): string | undefined {
    const isOver = this.base !== undefined && this.base.position > (this.#failure?.position ?? -1)
    return isOver ? undefined : this.#failure?.message
  }

  async run(): Promise<never> {
    const program = this.#program
    // Not loaded before, as clients wait for the adjudicator.
    const [{ Base }, { Catalog }] = await Promise.all([import('./processor/base.ts'), import('./catalog/catalog.ts')])
    for (let pauseMs = RETRY_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
      await program.untilDatabaseRuns()
      if (this.#hasDatabaseEnded) [pauseMs, this.#failure] = [RETRY_MS, undefined]
      this.#hasDatabaseEnded = false
      const { postgres, log, settings } = program
      try {
        const names = { journalId: settings.journal, ...(settings.region !== undefined && { name: settings.region }) }
        this.base = await Base.start({ postgres, connect: this.#connect, ...names, catalog: new Catalog(), log })
        program.sendReport()
        void this.#catchUp()
        throw await this.base.ended
      } catch (error) {
        const message = `it has stopped applying the journal: ${messageOf(error)}`
        this.#failure = { message, position: this.base?.position ?? null }
        log(`base: ${message}`)
      }
      this.base = undefined
      await pause(pauseMs)
    }
  }

  async #catchUp(): Promise<void> {
    const { base } = this
    const isDue = (): boolean => this.base === base && this.#program.settings.catchUp !== this.caughtUp
    while (base !== undefined && isDue()) {
      const id = this.#program.settings.catchUp
      try {
        await base.catchUp()
        if (id === this.#program.settings.catchUp) this.caughtUp = id
        this.#program.sendReport()
      } catch {
        await pause(RETRY_MS)
      }
    }
  }
}

Program.run('adjudicator', async (program) => {
  const adjudicator = await startAdjudicator(program)
  await acceptProcessors(program, (stream) => adjudicator.accept(stream))
  const applier = new BaseApplier(program, () => {
    const [own, other] = duplexPair()
    // The ends of a pair are not destroyed together, unlike those of a socket.
    own.once('close', () => other.destroy())
    other.once('close', () => own.destroy())
    adjudicator.accept(other)
    return own
  })
  program.setReport(() => ({
    isReady: applier.base !== undefined,
    applied: applier.base?.position ?? null,
    journalEnd: adjudicator.position,
    caughtUp: applier.caughtUp,
    problem: applier.problem,
  }))
  return Promise.race([adjudicator.ended, applier.run()])
})
