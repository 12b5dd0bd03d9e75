/** The rows of the tables in this folder, which `all-tables.ts` tries. */
import assert from 'node:assert/strict'
import type { EngineVersion } from '../../../../src/engine/interface/engine.ts'
import type { RegionHome } from '../../../support/region/region-home.ts'

export interface Action<Actor> {
  /** Continues the sentence "The actor cannot ...". */
  readonly name: string
  /** Rejects if the action had its effect, or failed for another reason than the expected one. */
  check(actor: Actor): Promise<void>
}

/** A running cluster with a writer. All rows of a table use the same one, in their order. */
export interface Target {
  readonly home: RegionHome
  readonly cluster: string
  readonly version: EngineVersion
}

export type Rows = readonly Readonly<Record<string, unknown>>[]

export interface MasterUser extends Target {
  /** Runs statements in a new session. @returns the rows of the last one */
  run(...statements: readonly string[]): Promise<Rows>
}

/** A row with its own check, for actions that are accepted but must have no effect. */
export const cannot = <Actor>(name: string, check: (actor: Actor) => Promise<void>): Action<Actor> => ({ name, check })

/** A statement that must fail. @param preparation statements that must succeed first, in another session */
export const refused = (statement: string, error: RegExp, ...preparation: readonly string[]): Action<MasterUser> =>
  cannot(`run ${statement}`, async ({ run }) => {
    await run(...preparation)
    await assert.rejects(run(statement), error)
  })
