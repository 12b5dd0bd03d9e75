/** The equivalents of aggregate functions. Sums of doubles have none, since they depend on the order of the rows. */
import type { Aggregate } from '../syntax/tree.ts'
import { PRECISION_MAX } from '../tables.ts'
import { isNull, keyOf, keysOf } from './comparisons.ts'
import { unless } from './duckdb-sql.ts'
import { asDecimal } from './numbers.ts'
import { divide } from './quotients.ts'
import { decimal, type Exact, exact, integer, mapParts, unsupported, type Value } from './values.ts'

function count(values: readonly Value[], isDistinct: boolean): Exact {
  const [first, ...others] = values
  if (first === undefined) return integer('count(*)')
  if (!isDistinct) return integer(`count(${first.sql}${first.kind === 'quotient' ? '[1]' : ''})`)
  const keys = values.map((value) => keyOf(value, 'equality'))
  if (others.length === 0) return integer(`count(DISTINCT ${keys})`)
  const hasNull = values.map((value) => isNull(value).sql).join(' OR ')
  return integer(`count(DISTINCT CASE WHEN NOT (${hasNull}) THEN row(${keys}) END)`)
}

function sum(value: Value, isDistinct: boolean): Exact {
  const { kind, sql, scale, isWide, carried } = exact(value) ?? unsupported(`a sum of type ${value.kind}`)
  const total = asDecimal(`sum(${isDistinct ? 'DISTINCT ' : ''}${sql})`, scale)
  // DuckDB adds the sums of its threads without checking for an overflow.
  const mayOverflow = `max(abs(${sql}))::DOUBLE * count(*) >= 1e${PRECISION_MAX - scale}`
  const checked = kind === 'decimal' && isWide ? unless(mayOverflow, 'largeSum', total) : total
  return decimal(checked, scale, true, { ...carried, always: 0 })
}

function extreme(name: 'min' | 'max', value: Value): Value {
  const [key] = keysOf([value], 'order')
  const number = exact(value)
  return mapParts(number ? { ...number, showsBranchScale: false } : value, (sql) =>
    value.kind === 'string' ? `arg_${name}(${sql}, ${key})` : `${name}(${sql})`,
  )
}

export function applyAggregate({ name, isDistinct }: Aggregate, values: readonly Value[]): Value {
  switch (name) {
    case 'COUNT':
      return count(values, isDistinct)
    case 'SUM':
      return sum(values[0]!, isDistinct)
    case 'AVG':
      return divide(sum(values[0]!, isDistinct), count(values, isDistinct))
    case 'MIN':
      return extreme('min', values[0]!)
    case 'MAX':
      return extreme('max', values[0]!)
  }
}
