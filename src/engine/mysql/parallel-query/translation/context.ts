/** The inputs of one translation, and what it collects on its way. */
import { datetime, FIRST_DAY } from '../equivalents/dates.ts'
import { type EXCEPTIONS, failure } from '../equivalents/duckdb-sql.ts'
import { NARROW_PRECISION } from '../equivalents/numbers.ts'
import { decimal, integer, type Value } from '../equivalents/values.ts'
import { refuse } from '../refusal.ts'
import type { BaseTable, Expression } from '../syntax/tree.ts'
import { type ColumnDescription, storedColumns, storedNames, type TableDescription } from '../tables.ts'

export interface Inputs {
  /** The offset of the session's time zone; undefined if it is not fixed. */
  readonly utcOffsetMinutes: number | undefined
  /** Whether MySQL has checked that ungrouped columns depend on the groups (`ONLY_FULL_GROUP_BY`). */
  readonly checksGrouping: boolean
  /** Whether all decimal arithmetic uses 38 digits. */
  readonly isWide: boolean
  table(reference: BaseTable): TableDescription
  /** Returns the value of a constant expression or a parameter; undefined for other expressions. */
  constant(expression: Expression): Value | undefined
}

/** Some equivalents repeat their operands, so that nesting makes the SQL grow exponentially. */
const SQL_LENGTH_MAX = 1 << 20
/** Aliases and common table expressions are translated once for each use. */
const STEPS_MAX = 50_000

export function checkedLength(sql: string): string {
  return sql.length <= SQL_LENGTH_MAX ? sql : refuse('too_complex', 'the translated statement is too long')
}

export class Context {
  readonly inputs: Inputs
  readonly columnsRead = new Set<ColumnDescription>()
  /** Queries that fail if a column has a value without an equivalent. DuckDB usually rules that out from its statistics. */
  readonly checks = new Set<string>()
  #aliases = 0
  #steps = 0

  constructor(inputs: Inputs) {
    this.inputs = inputs
  }

  newAlias(): string {
    return `r${this.#aliases++}`
  }

  countStep(): void {
    if (++this.#steps > STEPS_MAX) refuse('too_complex', 'the statement has too many expressions')
  }

  readColumn(table: TableDescription, column: ColumnDescription, alias: string): Value {
    const { type } = column
    const { isWide } = this.inputs
    const names = storedNames(column.position)
    const sql = `${alias}.${names.value}`
    this.columnsRead.add(column)
    const check = (condition: string, exception: keyof typeof EXCEPTIONS) =>
      this.checks.add(`SELECT ${failure(exception)}::VARCHAR FROM ${table.storedAs} WHERE ${condition}`)
    for (const stored of storedColumns(column)) {
      if (stored.type === 'DATE' || stored.type === 'TIMESTAMP') check(`${stored.name} < ${FIRST_DAY}`, 'invalidDate')
      if (stored.name === names.isAmbiguous) check(`${stored.name} > 0`, 'ambiguousEnd')
      // Whether the error value equals a string depends on whether MySQL uses an index.
      if (stored.name === names.index) check(`${stored.name} = 0`, 'invalidMember')
    }
    switch (type.kind) {
      case 'integer':
        return { ...integer(sql, type.isUnsigned), isWide }
      case 'decimal':
        return decimal(sql, type.scale, isWide || type.precision > NARROW_PRECISION)
      case 'double':
      case 'binary':
        return { kind: type.kind, sql }
      case 'date':
        return { kind: 'date', sql, scale: 0 }
      case 'datetime':
        return { kind: 'datetime', sql, scale: type.scale }
      case 'timestamp': {
        // When clocks go back, MySQL's own comparisons depend on whether it uses an index.
        const offset =
          this.inputs.utcOffsetMinutes ?? refuse('session_setting', 'TIMESTAMP needs UTC or an offset as time_zone')
        return datetime(offset === 0 ? sql : `(${sql} + to_minutes(${offset}))`, type.scale)
      }
      case 'string':
      case 'enum':
      case 'text':
        return {
          kind: 'string',
          sql,
          collation: type.collation,
          isCoercible: false,
          length: type.length,
          weights: type.kind === 'text' ? undefined : () => `${alias}.${names.weights}`,
          index: type.kind === 'enum' ? `${alias}.${names.index}` : undefined,
        }
      case 'unsupported':
        return refuse('unsupported_type', `the column ${column.name} is ${type.name}`)
    }
  }
}
