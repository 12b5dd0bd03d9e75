/**
 * Determines with which parameters the engine of an instance runs. New values are tested in a trial engine before they are
 * applied. A parameter that prevents a start keeps its last working value. The results are stored on the local disk, so that
 * starts with the same parameters need no tests.
 */
import { readFile, rename, writeFile } from 'node:fs/promises'
import type { RefusedParameter } from '../../interface/parameter-definition.ts'
import { type Parameters, parameterProblem } from '../parameters/parameters.ts'
import type { TryStart } from './trial-start.ts'

export interface AcceptedParameters {
  readonly parameters: Parameters
  readonly refused: readonly RefusedParameter[]
}

type Change = readonly [name: string, value: string]

/**
 * Finds the changes with which an engine starts. They are tested together. If that fails, each half is tested separately, so that
 * few starts are needed to find a few wrong values among many.
 * @param base parameters with which an engine starts
 */
async function acceptChanges(
  base: Parameters,
  changes: readonly Change[],
  tryStart: TryStart,
): Promise<AcceptedParameters> {
  const all = { ...base, ...Object.fromEntries(changes) }
  const reason = await tryStart(all)
  if (reason === undefined) return { parameters: all, refused: [] }
  const [first] = changes
  if (first !== undefined && changes.length === 1)
    return { parameters: base, refused: [{ name: first[0], value: first[1], reason }] }
  const half = Math.ceil(changes.length / 2)
  const left = await acceptChanges(base, changes.slice(0, half), tryStart)
  const right = await acceptChanges(left.parameters, changes.slice(half), tryStart)
  return { parameters: right.parameters, refused: [...left.refused, ...right.refused] }
}

const without = (parameters: Parameters, names: readonly string[]): Parameters =>
  Object.fromEntries(Object.entries(parameters).filter(([name]) => !names.includes(name)))

const same = (a: Parameters, b: Parameters): boolean =>
  Object.keys(a).length === Object.keys(b).length && Object.keys(a).every((name) => a[name] === b[name])

/** Whether an error message refers to a parameter, also indirectly: `maximum number of prepared transactions reached`. */
const isNamedIn = (reason: string, name: string): boolean =>
  reason.includes(name) || reason.includes(name.replace(/^max_/, '').replaceAll('_', ' '))

/** The number of failures after which parameters are blamed, if the error message names none. */
const FAILURES_BEFORE_BLAME = 2

interface SavedResults {
  /** The version and memory of the engine in the test. */
  readonly engine: string
  readonly wanted: Parameters
  readonly accepted: AcceptedParameters
  /** The parameters with which the engine was last available. */
  readonly working: Parameters | null
}

export interface TriedParametersOptions {
  /** The file for the results. */
  readonly path: string
  /** The version and memory of the engine. Results of others are not used. */
  readonly engine: string
  /** The values of parameters that are not set. */
  readonly defaults: Parameters
  /** Whether a valid value of the parameter could still prevent a start. */
  mayPreventStart(name: string): Promise<boolean>
  withStarts<T>(use: (tryStart: TryStart) => Promise<T>): Promise<T>
  /** Raises parameters to the values that the instance's data requires (`withNeedsOfData`). */
  withNeeds(parameters: Parameters): Promise<Parameters>
  /** Logs an error in a test. The parameters are applied untested then. */
  onError(error: unknown): void
}

export class TriedParameters {
  readonly #options: TriedParametersOptions
  #saved: SavedResults | undefined
  #wanted: Parameters = {}
  /** The parameters for the next start, derived from `#wanted`; undefined: they have to be tested first. */
  #accepted: AcceptedParameters | undefined
  /** Successive failures whose error message names no parameter. */
  #failures = 0

  private constructor(trials: TriedParametersOptions, kept: SavedResults | undefined) {
    this.#options = trials
    this.#saved = kept
  }

  static async open(trials: TriedParametersOptions): Promise<TriedParameters> {
    try {
      return new TriedParameters(trials, JSON.parse(await readFile(trials.path, 'utf8')))
    } catch {
      // The file is missing or invalid, so everything is tested again.
      return new TriedParameters(trials, undefined)
    }
  }

  async #save(kept: SavedResults): Promise<void> {
    if (JSON.stringify(kept) === JSON.stringify(this.#saved)) return
    this.#saved = kept
    try {
      await writeFile(`${this.#options.path}.new`, JSON.stringify(kept), { mode: 0o600 })
      await rename(`${this.#options.path}.new`, this.#options.path)
    } catch (error) {
      this.#options.onError(error)
    }
  }

  /** Tests new values. @param wanted all parameters that are set */
  async accept(wanted: Parameters): Promise<AcceptedParameters> {
    const refused = Object.entries(wanted).flatMap(([name, value]): RefusedParameter[] => {
      const reason = parameterProblem(name, value)
      return reason === undefined ? [] : [{ name, value, reason }]
    })
    const names = refused.map(({ name }) => name)
    const allowed = without(wanted, names)
    if (this.#accepted === undefined || !same(allowed, this.#wanted)) {
      this.#accepted = await this.#try(allowed)
      this.#wanted = allowed
    }
    const { parameters, refused: tried } = this.#accepted
    return { parameters, refused: [...refused, ...tried] }
  }

  async #try(wanted: Parameters): Promise<AcceptedParameters> {
    const { engine, defaults, mayPreventStart, withStarts } = this.#options
    const kept = this.#saved?.engine === engine ? this.#saved : undefined
    if (kept !== undefined && same(kept.wanted, wanted)) return kept.accepted
    const working = kept?.working ?? {}
    const known = { ...defaults, ...working }
    const changes: Change[] = []
    for (const [name, value] of Object.entries(wanted))
      if (known[name] !== value && (await mayPreventStart(name))) changes.push([name, value])
    if (changes.length === 0) return { parameters: wanted, refused: [] }
    const names = changes.map(([name]) => name)
    const before = Object.fromEntries(Object.entries(working).filter(([name]) => names.includes(name)))
    try {
      const accepted = await withStarts(async (tryStart) => {
        const found = await acceptChanges({ ...without(wanted, names), ...before }, changes, tryStart)
        // If the engine does not start without the changes either, they are not the cause.
        const isTried = found.refused.length < changes.length || (await tryStart(found.parameters)) === undefined
        return isTried ? found : undefined
      })
      if (accepted !== undefined) {
        await this.#save({ engine, wanted, accepted, working: this.#saved?.working ?? null })
        return accepted
      }
    } catch (error) {
      this.#options.onError(error)
    }
    return { parameters: wanted, refused: [] }
  }

  /** Call this when the engine is available with these accepted parameters. */
  async recordSuccess(parameters: Parameters): Promise<void> {
    const accepted = this.#accepted
    if (accepted === undefined) return
    this.#failures = 0
    const { engine } = this.#options
    await this.#save({ engine, wanted: this.#wanted, accepted, working: parameters })
  }

  /**
   * Call this when the engine did not start with the accepted parameters. Those that the error message names, or otherwise all
   * changed ones, get their last working values for the next start.
   */
  async recordFailure(reason: string): Promise<void> {
    if (this.#accepted === undefined) return
    const { parameters, refused } = this.#accepted
    const before = await this.#options.withNeeds(this.#saved?.working ?? {})
    const valuesOf = (of: Parameters): Parameters => ({ ...this.#options.defaults, ...of })
    const [now, then] = [valuesOf(parameters), valuesOf(before)]
    const changed = Object.keys({ ...now, ...then }).filter((name) => now[name] !== then[name])
    // The engine does not start with the last working values either, so parameters are not the cause.
    if (changed.length === 0) {
      this.#accepted = undefined
      return
    }
    const named = changed.filter((name) => isNamedIn(reason, name))
    // The trial engine started with these parameters, so there may be a temporary problem.
    if (named.length === 0 && ++this.#failures < FAILURES_BEFORE_BLAME) return
    const blamed = named.length > 0 ? named : changed
    const reverted = Object.entries(before).filter(([name]) => blamed.includes(name))
    this.#accepted = {
      parameters: { ...without(parameters, blamed), ...Object.fromEntries(reverted) },
      refused: [...refused, ...blamed.map((name) => ({ name, value: now[name] ?? '', reason }))],
    }
  }

  /** Makes the next start test refused parameters again, as memory or data may have changed. */
  async retryRefused(): Promise<void> {
    if (this.#saved === undefined || this.#saved.accepted.refused.length === 0) return
    const { engine, working } = this.#saved
    await this.#save({ engine, wanted: {}, accepted: { parameters: {}, refused: [] }, working })
  }
}
