/** Records the acknowledgements to the writers of a volume, which determine what the volume must contain. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { type Lsn, lsn, type VolumeId, volumeName } from '../../../src/protocol/lsn.ts'
import { endWithUs } from '../harness/child-processes.ts'
import { pause, until } from '../harness/waiting.ts'
import { LedgerImage } from './ledger-image.ts'

const PROGRAM = fileURLToPath(new URL('./ledger-writer.ts', import.meta.url))

const STOP_MS_MAX = 20_000

interface Opening {
  readonly epoch: number
  /** The last mini-transaction in the volume when it was opened. */
  readonly after: number
}

export interface Acknowledged {
  readonly number: number
  readonly lsn: Lsn
}

export class Ledger {
  readonly seed: number
  readonly openings: Opening[] = []
  readonly acknowledged: Acknowledged[] = []
  /** Violated rules. */
  readonly problems: string[] = []
  #highest = 0

  constructor(seed: number) {
    this.seed = seed
  }

  /** The highest mini-transaction that was acknowledged: it and all earlier ones must never be lost. */
  get highest(): number {
    return this.#highest
  }

  /** The epoch that wrote a durable mini-transaction. */
  epochOf(number: number): number | undefined {
    return this.openings.findLast(({ after }) => after < number)?.epoch
  }

  opened(opening: Opening): void {
    if (opening.after < this.#highest) {
      this.problems.push(`epoch ${opening.epoch} found ${opening.after}, but ${this.#highest} was acknowledged before`)
    }
    this.openings.push(opening)
    this.openings.sort((a, b) => a.epoch - b.epoch)
  }

  synced(epoch: number, acknowledged: Acknowledged): void {
    const next = this.openings.find((opening) => opening.epoch > epoch && opening.after < acknowledged.number)
    if (next !== undefined) {
      this.problems.push(
        `epoch ${epoch} was told that ${acknowledged.number} is durable; epoch ${next.epoch} found ${next.after}`,
      )
    }
    this.acknowledged.push(acknowledged)
    this.#highest = Math.max(this.#highest, acknowledged.number)
  }

  /** Applies mini-transactions to an image, up to a durable one. */
  advance(image: LedgerImage, number: number): void {
    while (image.number < number) {
      const next = image.number + 1
      const epoch = this.epochOf(next)
      if (epoch === undefined) throw new Error(`no writer reported mini-transaction ${next}`)
      image.apply(next, epoch)
    }
  }

  image(): LedgerImage {
    return new LedgerImage(this.seed)
  }
}

/** Longer than writes stop on a busy machine that has enough copies. */
const BLOCKED_MS = 2000

export interface WriterSettings {
  /** The number of concurrent mini-transactions. */
  readonly clients?: number
  /** The pause between two mini-transactions of a client. */
  readonly pauseMs?: number
  /** Small, so that the writer has to read from storage. */
  readonly cacheBytes?: number
}

/** A writer in a process of its own. */
export class LedgerWriter {
  readonly process: ChildProcess
  readonly ended: Promise<number | null>
  readonly #ledger: Ledger
  #epoch = 0
  /** The last mini-transaction that was acknowledged. */
  synced = 0
  count = 0
  errorOutput = ''

  constructor(
    ledger: Ledger,
    registryPath: string,
    volume: VolumeId,
    { clients = 4, pauseMs = 5, cacheBytes = 256 << 10 }: WriterSettings = {},
  ) {
    this.#ledger = ledger
    const args = [registryPath, volumeName(volume), ...[ledger.seed, clients, pauseMs, cacheBytes].map(String)]
    this.process = endWithUs(spawn(process.execPath, [PROGRAM, ...args], { stdio: ['ignore', 'pipe', 'pipe'] }))
    createInterface({ input: this.process.stdout as Readable }).on('line', (line) => this.#readLine(line))
    this.process.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.errorOutput += text
      process.stderr.write(text)
    })
    this.ended = once(this.process, 'close').then(() => this.process.exitCode)
  }

  #readLine(line: string): void {
    const event = JSON.parse(line) as { opened?: number; after?: number; synced?: number; lsn?: number; wrong?: number }
    if (event.opened !== undefined) {
      this.#epoch = event.opened
      this.#ledger.opened({ epoch: event.opened, after: event.after as number })
    } else if (event.synced !== undefined) {
      this.synced = Math.max(this.synced, event.synced)
      this.count++
      this.#ledger.synced(this.#epoch, { number: event.synced, lsn: lsn(event.lsn as number) })
    } else {
      this.#ledger.problems.push(`a writer read what it had not written: ${line}`)
    }
  }

  get runs(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null
  }

  /** Resolves with its epoch when it has opened the volume. */
  opened(deadlineMs?: number): Promise<number> {
    return until('the writer opens the volume', () => this.#running() && this.#epoch > 0 && this.#epoch, deadlineMs)
  }

  /** Resolves when this many more mini-transactions were acknowledged. */
  async progress(more = 50, deadlineMs?: number): Promise<void> {
    const goal = this.count + more
    await until(`${more} more mini-transactions`, () => this.#running() && this.count >= goal, deadlineMs)
  }

  /** Resolves when no write was acknowledged for `BLOCKED_MS`, because the writer waits for copies. @throws Error if it has ended */
  async untilBlocked(): Promise<void> {
    let count = -1
    await until('writes stop', async () => {
      const before = count
      count = this.count
      if (before === count) return true
      await pause(BLOCKED_MS)
      return false
    })
    this.#running()
  }

  #running(): true {
    if (!this.runs) throw new Error(`the writer has ended with status ${this.process.exitCode}: ${this.errorOutput}`)
    return true
  }

  async kill(): Promise<void> {
    this.process.kill('SIGKILL')
    await this.ended
  }

  /** Stops the writer after a last sync. */
  async stop(): Promise<void> {
    this.process.kill('SIGTERM')
    const status = await Promise.race([this.ended, pause(STOP_MS_MAX).then(() => 'syncing')])
    if (status === 'syncing') await this.kill()
    if (status !== 0) throw new Error(`the writer ended with status ${status}: ${this.errorOutput}`)
  }
}
