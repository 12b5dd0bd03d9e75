/** Finds signs of a routine, trigger or view that was created after one reading of the catalog, and dropped before a later one. Pure. */
import type { ProgramCatalog } from './program-catalog.ts'
import { EFFECT } from './program-effects.ts'

/** The counters of the statements that remove each type. */
const DROPS = {
  function: ['Com_drop_function', 'Com_drop_db'],
  procedure: ['Com_drop_procedure', 'Com_drop_db'],
  trigger: ['Com_drop_trigger', 'Com_drop_table', 'Com_drop_db'],
  view: ['Com_drop_view', 'Com_drop_db'],
}

export type TransientType = keyof typeof DROPS | 'replaced view'
export type Counters = Readonly<Record<string, number>>

const TYPES = Object.keys(DROPS) as (keyof typeof DROPS)[]
export const DROP_COUNTERS: readonly string[] = Object.values(DROPS).flat()

/** A catalog, between two readings of its instance's DDL counters. */
export interface Snapshot {
  readonly instance: string
  readonly catalog: ProgramCatalog
  /** Counts only statements that the catalog reflects. */
  readonly ended: Counters
  /** Counts all statements that it may reflect. */
  readonly begun: Counters
}

export const hasCreations = (before: Counters, after: Counters): boolean =>
  TYPES.some((type) => before[`Com_create_${type}`] !== after[`Com_create_${type}`])

/** A view can take locks by itself, but sets variables only through a function. */
export const canViewSetVariables = ({ catalog }: Snapshot): boolean =>
  (catalog.effectsOfQueries.flags & EFFECT.namesVariables) !== 0

/** Returns the types with a removal, and with more creations than new programs. Failed and running statements count too. */
export function transientTypes(before: Snapshot, after: Snapshot): readonly TransientType[] {
  if (before.instance !== after.instance) return []
  const rise = (name: string): number => after.begun[name]! - before.ended[name]!
  return TYPES.flatMap((type): TransientType[] => {
    const created = rise(`Com_create_${type}`)
    if (created <= 0 || created <= after.catalog.countNew(type, before.catalog)) return []
    if (DROPS[type].some((name) => rise(name) > 0)) return [type]
    // ALTER VIEW counts as a creation too.
    return type === 'view' && created > 1 ? ['replaced view'] : []
  })
}
