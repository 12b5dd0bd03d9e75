/** Divides tables into the parts that workers copy. Pure. */
import { identifier, qualified } from '../../../sql/quoting.ts'
import { type SourceRelation, totalBytes } from './source-catalog.ts'

export interface TablePart {
  readonly table: SourceRelation
  /** The WHERE clause; null: the whole table of a user. */
  readonly filter: string | null
  readonly bytes: number
}

/** Earlier versions would scan the whole table for each range of pages. */
const FIRST_WITH_TID_RANGES = 14
/** Parts cannot be loaded frozen, which costs more than it gains for small tables. */
const PART_BYTES_MIN = 1 << 30

/** Only tables are split that would keep one worker busy after the others. @returns the largest first */
export function planParts(
  tables: readonly SourceRelation[],
  jobs: number,
  sourceMajor: number,
  partBytesMin = PART_BYTES_MIN,
): readonly TablePart[] {
  const share = Math.max(partBytesMin, totalBytes(tables) / jobs)
  const split = (table: SourceRelation): TablePart[] => {
    const { condition, bytes, pages } = table
    const count = Math.min(Math.round(bytes / share), jobs)
    if (condition !== null || table.hasFunctionIndex || sourceMajor < FIRST_WITH_TID_RANGES || !(count > 1))
      return [{ table, filter: condition, bytes }]
    const border = (index: number): string => `'(${Math.floor((pages * index) / count)},0)'`
    return Array.from({ length: count }, (_, i) => ({
      table,
      filter: `WHERE ctid >= ${border(i)}${i + 1 < count ? ` AND ctid < ${border(i + 1)}` : ''}`,
      bytes: Math.floor(bytes / count),
    }))
  }
  return tables.flatMap(split).sort((a, b) => b.bytes - a.bytes)
}

export const withColumns = (table: SourceRelation): string =>
  table.columns.length === 0 ? qualified(table) : `${qualified(table)} (${table.columns.map(identifier)})`

/** Returns the subject of `COPY ... TO`. */
export const rowsOf = ({ table, filter }: TablePart): string =>
  filter === null
    ? withColumns(table)
    : `(SELECT ${table.columns.map(identifier)} FROM ONLY ${qualified(table)} ${filter})`
