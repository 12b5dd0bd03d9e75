/** The progress of a long run of seeds in a file, from which the next run continues. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'

export interface FailedSeed {
  readonly seed: number
  readonly message: string
}

interface Stored {
  /** The version of the code, and the options that change what a seed does. */
  readonly version: string
  readonly from: number
  /** The number of seeds that have ended, without a gap from the first one. */
  readonly done: number
  readonly failures: readonly FailedSeed[]
}

function parse(file: string): Stored {
  const { version, from, done, failures } = JSON.parse(readFileSync(file, 'utf8')) as Partial<Stored>
  const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
  if (typeof version === 'string' && isCount(from) && isCount(done) && Array.isArray(failures))
    return { version, from, done, failures }
  throw new RangeError(`${file} does not contain the progress of a run`)
}

export class Progress {
  /** Whether the file had the progress of other code, which does not count. */
  readonly wasOutdated: boolean
  readonly #file: string | undefined
  #stored: Stored
  /** Seeds that ended before an earlier one, which another thread still runs. */
  readonly #ahead = new Map<number, FailedSeed | undefined>()

  /**
   * @param file undefined: the progress is not stored
   * @param from the first seed, unless the file has the progress of this version
   * @throws RangeError, SyntaxError for a file with other content
   */
  constructor(file: string | undefined, version: string, from: number) {
    const found = file !== undefined && existsSync(file) ? parse(file) : undefined
    this.wasOutdated = found !== undefined && found.version !== version
    this.#file = file
    this.#stored = found?.version === version ? found : { version, from, done: 0, failures: [] }
  }

  get from(): number {
    return this.#stored.from
  }

  get done(): number {
    return this.#stored.done
  }

  get failures(): readonly FailedSeed[] {
    return this.#stored.failures
  }

  /** @param message undefined if the seed has passed */
  add(seed: number, message?: string): void {
    this.#ahead.set(seed, message === undefined ? undefined : { seed, message })
    let { done, failures } = this.#stored
    for (let next = this.from + done; this.#ahead.has(next); next++, done++) {
      const failure = this.#ahead.get(next)
      if (failure !== undefined) failures = [...failures, failure]
      this.#ahead.delete(next)
    }
    this.#stored = { ...this.#stored, done, failures }
    this.#save()
  }

  /** Replaces the file in one step, as the run may be killed at any time. */
  #save(): void {
    if (this.#file === undefined) return
    mkdirSync(dirname(this.#file), { recursive: true })
    writeFileSync(`${this.#file}.tmp`, `${JSON.stringify(this.#stored, null, 2)}\n`)
    renameSync(`${this.#file}.tmp`, this.#file)
  }
}

/** The broken rule, or for other errors the message without names of volumes and numbers. */
const kindOf = (message: string): string => (message.split(': ')[0] ?? '').replace(/vol-[0-9a-f]+|\d+/g, '_')

/** Groups failed seeds by kind, the most frequent kind first. */
export function groupByKind(failures: readonly FailedSeed[]): { kind: string; seeds: number[] }[] {
  return [...Map.groupBy(failures, ({ message }) => kindOf(message))]
    .map(([kind, each]) => ({ kind, seeds: each.map(({ seed }) => seed) }))
    .sort((a, b) => b.seeds.length - a.seeds.length)
}
