/**
 * Masks PostgreSQL's log before it is written to files, so that these never contain secrets. The log collector writes to named
 * pipes, one for each format. This process reads them, masks the text and writes the files (`log-files.ts`).
 */
import { join, relative } from 'node:path'
import type { Account } from '../../../system/process/account.ts'
import { NamedPipe } from '../../logs/named-pipe.ts'
import type { PlanEntry } from '../plans/captured-plan.ts'
import type { CaptureListener } from './captured-entries.ts'
import { CsvMasking, JsonMasking, type LogMasking, StderrMasking } from './log-entries.ts'
import { LogFiles, type LogRotation } from './log-files.ts'
import { NameEscaping } from './logged-names.ts'

function stderrMasking({ onPlan, capture }: LogPaths): LogMasking {
  const names = new NameEscaping()
  const masking = new StderrMasking(onPlan, capture)
  return { push: (chunk) => masking.push(names.push(chunk)), flush: () => masking.flush() }
}

/** The collector derives these names for the formats if `log_filename` ends with `.log`. */
const FORMS = [
  { pipe: 'engine.log', suffix: '', masking: stderrMasking },
  { pipe: 'engine.csv', suffix: '.csv', masking: ({ capture }: LogPaths) => new CsvMasking(capture) },
  { pipe: 'engine.json', suffix: '.json', masking: ({ capture }: LogPaths) => new JsonMasking(capture) },
] as const

/** The value of `log_filename`, relative to `log_directory`, which remains the folder of log files for SQL functions. */
export const logPipeSetting = (run: string, logs: string): string =>
  join(relative(logs, run), FORMS[0].pipe).replaceAll('%', '%%')

/** An entry may arrive in pieces, so it is complete if nothing follows within this time. */
const FLUSH_MS = 100
class MaskedPipe {
  readonly files: LogFiles
  readonly #masking: LogMasking
  readonly #pipe: NamedPipe
  #timer: NodeJS.Timeout | undefined

  constructor(pipe: NamedPipe, masking: LogMasking, files: LogFiles) {
    this.#pipe = pipe
    this.#masking = masking
    this.files = files
    pipe.read((bytes) => this.#receive(bytes))
  }

  #receive(bytes: Buffer): void {
    this.#write(this.#masking.push(bytes.toString('latin1')))
    this.#timer ??= setTimeout(() => this.#write(this.#masking.flush()), FLUSH_MS).unref()
    this.#timer.refresh()
  }

  #write(text: string): void {
    if (text === '') return
    const written = this.files.write(Buffer.from(text, 'latin1'))
    this.#pipe.waitFor(written, this.files.waitingBytes)
  }

  /** Reads the rest after the collector has ended. */
  async close(): Promise<void> {
    this.#pipe.close()
    clearTimeout(this.#timer)
    this.#write(this.#masking.flush())
    await this.files.close()
  }
}

export interface LogPaths {
  /** The folder of the pipes. */
  readonly run: string
  readonly logs: string
  readonly account: Account | undefined
  /** Receives plans for query plan management, which are not written to the log. */
  readonly onPlan?: ((entry: PlanEntry) => void) | undefined
  readonly capture?: CaptureListener | undefined
}

export class LogPipes {
  readonly #pipes: readonly MaskedPipe[]

  private constructor(pipes: readonly MaskedPipe[]) {
    this.#pipes = pipes
  }

  /** Call this before the engine starts, as its collector would wait for a reader of the pipes. */
  static async open(paths: LogPaths, rotation: LogRotation): Promise<LogPipes> {
    const { run, logs, account } = paths
    const pipes: MaskedPipe[] = []
    for (const { pipe, suffix, masking } of FORMS) {
      const opened = await NamedPipe.open(join(run, pipe), account)
      pipes.push(new MaskedPipe(opened, masking(paths), new LogFiles(logs, suffix, rotation, account)))
    }
    return new LogPipes(pipes)
  }

  rotate(rotation: LogRotation): void {
    for (const { files } of this.#pipes) files.rotation = rotation
  }

  /** Resolves when the complete log is in the files. */
  async close(): Promise<void> {
    await Promise.all(this.#pipes.map((pipe) => pipe.close()))
  }
}
