/**
 * Mutants that the simulator must detect. Other tests detect them too; this shows that the simulator does. Each range
 * starts slightly before the first seed that fails.
 */
import type { Mutant } from './mutant.ts'
import { STORAGE_MUTANTS } from './storage.ts'
import { VOLUME_MUTANTS } from './volume.ts'

/** A mutant of another file, to be detected by seeds. */
function bySeeds(name: string, from: number, seeds: number): Mutant {
  const mutant = [...STORAGE_MUTANTS, ...VOLUME_MUTANTS].find((each) => each.name === name)
  if (mutant === undefined) throw new Error(`no mutant ${name}`)
  return { ...mutant, name: `${name}, by seeds`, runner: { kind: 'seeds', from, seeds } }
}

export const SEED_MUTANTS: readonly Mutant[] = [
  bySeeds('acknowledged before it is durable', 22, 6),
  bySeeds('state not synced', 5, 8),
  bySeeds('fence not recorded', 1, 10),
  bySeeds('log not truncated', 20, 8),
  bySeeds('complete without a quorum', 1, 10),
  bySeeds('cutoff not checked', 1, 10),
  bySeeds('pins collected', 197, 5),
  bySeeds('sync resolved too early', 1, 10),
  bySeeds('trimmed block stays in the cache', 8, 8),
  bySeeds('lease from one member', 1118, 2),
]
