/** Compares the rows of a ledger with what its clients were told. Pure. */

/** `failed`: the server has refused the write. `unknown`: it may be committed, even later. */
export type Outcome = 'committed' | 'failed' | 'unknown'

export interface Write {
  readonly id: number
  /** `abandoned`: a recovery has lost the commit, as it had announced. */
  readonly outcome: Outcome | 'abandoned'
  /** Wall-clock times. Only a guarantee with `completeUntilMs` needs them. */
  readonly sentMs?: number
  readonly settledMs?: number
}

export interface History {
  /** The outcomes from before the rows were read. */
  readonly writes: readonly Write[]
  /** No client has sent this id, or a higher one. */
  readonly nextId: number
}

export interface Guarantee {
  /** A recovery has announced that it may lack the commits after this time. Default: none may be lost. */
  readonly completeUntilMs?: number
}

/** @param ids one for each row @returns a sentence for each violation */
export function ledgerProblems(
  { writes, nextId }: History,
  ids: readonly number[],
  guarantee: Guarantee = {},
): string[] {
  const { completeUntilMs = Number.POSITIVE_INFINITY } = guarantee
  if (Number.isNaN(completeUntilMs)) return ['the announced time is invalid']
  const rows = Map.groupBy(ids, (id) => id)
  const problems: string[] = []
  for (const [id, { length }] of rows) {
    if (id >= nextId) problems.push(`phantom: entry ${id} was never sent`)
    if (length > 1) problems.push(`duplicate: entry ${id} exists ${length} times`)
  }
  const latest = writes.findLast(({ id }) => rows.has(id))
  for (const { id, outcome, settledMs = 0 } of writes) {
    if (outcome === 'failed' && rows.has(id)) problems.push(`phantom: entry ${id} had failed`)
    if (outcome === 'abandoned' && rows.has(id)) problems.push(`phantom: entry ${id} was lost, and has returned`)
    if (outcome !== 'committed' || rows.has(id)) continue
    if (settledMs < completeUntilMs) problems.push(`lost: entry ${id} was acknowledged`)
    else if (settledMs < (latest?.sentMs ?? 0))
      problems.push(`gap: entry ${id} is lost, but the later ${latest?.id} exists`)
  }
  return problems
}
