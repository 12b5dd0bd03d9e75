/**
 * The parameters of families for requests of the API, which must not wait for an installation: clients give up after a minute. Until
 * an engine is installed, its listed parameters are used. A value that only the engine would refuse then shows when an instance gets
 * it, as `incompatible-parameters`.
 */
import type { InvalidValue, ParameterDefinitions } from '../../engine/interface/parameter-definition.ts'
import { within } from '../../system/time/within.ts'
import { engineOf, type FamilyParameters } from './engine-parameters.ts'
import type { Values } from './parameter-values.ts'

/** An installed engine answers within seconds, unless its installation is still being completed. */
const ENGINE_MS_MAX = 15_000

export class RequestParameters implements FamilyParameters {
  readonly #home: string
  readonly #reported: FamilyParameters
  readonly #engineMsMax: number

  /** @param reported asks the engines, and installs them if necessary */
  constructor(home: string, reported: FamilyParameters, engineMsMax = ENGINE_MS_MAX) {
    this.#home = home
    this.#reported = reported
    this.#engineMsMax = engineMsMax
  }

  async #ask<T>(family: string, question: () => Promise<T>): Promise<T | undefined> {
    const { engine, version } = engineOf(family)
    return (await engine.programs.isInstalled(this.#home, version.name))
      ? within(this.#engineMsMax, question())
      : undefined
  }

  async definitions(family: string): Promise<ParameterDefinitions> {
    const { engine, version } = engineOf(family)
    const reported = () => this.#reported.definitions(family)
    // Only versions that the user has installed may lack a list.
    return (await this.#ask(family, reported)) ?? (await engine.parameters.listed(version.name)) ?? reported()
  }

  findInvalidValue(family: string, values: Values): Promise<InvalidValue | undefined> {
    return this.#ask(family, () => this.#reported.findInvalidValue(family, values))
  }
}
