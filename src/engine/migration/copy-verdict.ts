/** The outcome of the comparison that ends an import without following. Pure. */
import { EngineError } from '../interface/engine-error.ts'
import type { Comparison, Finding } from '../interface/migration.ts'

/** Keeps the reason of a failure readable in `borealis status`. */
const DIFFERENCES_LISTED_MAX = 5

/** @returns the note that reports an equal copy @throws EngineError `OperationFailed` if the copy differs */
export function requireEqualCopy({ tables, differences }: Comparison): Finding {
  if (differences.length === 0) return { is: 'note', text: `tables compared: ${tables}, all equal` }
  const unlisted = differences.length - DIFFERENCES_LISTED_MAX
  const listed = [...differences.slice(0, DIFFERENCES_LISTED_MAX), ...(unlisted > 0 ? [`${unlisted} more`] : [])]
  throw new EngineError('OperationFailed', `the copy differs from its source: ${listed.join('; ')}`)
}
