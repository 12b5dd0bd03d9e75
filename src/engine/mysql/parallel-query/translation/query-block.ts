/** Translates one `SELECT`, with the scope of each of its clauses. */
import { keyOf } from '../equivalents/comparisons.ts'
import { unsupported, type Value } from '../equivalents/values.ts'
import { type ColumnReference, type Expression, isGrouped, type Ordering, type Select } from '../syntax/tree.ts'
import type { Context } from './context.ts'
import { type NestedBlock, type Resolver, type Scope, translate, translateCondition } from './expressions.ts'
import { type Source, translateFrom } from './from-clause.ts'
import { Grouping } from './grouping.ts'
import { findColumn, Names, type Origin, unresolved } from './names.ts'
import { Projection } from './projection.ts'

export interface OrderTerm extends Ordering {
  readonly scope: Scope
}

export class QueryBlock {
  readonly names: Names
  /** The scope of the select list. */
  readonly output: Scope
  readonly order: readonly OrderTerm[]
  readonly limit: { readonly count: number; readonly offset: number } | undefined
  /** Whether `DISTINCT` remains to be applied to the groups. Without groups, it is translated as `GROUP BY`. */
  readonly hasDuplicates: boolean
  readonly #context: Context
  readonly #outer: Resolver | undefined
  readonly #source: Source
  readonly #grouping: Grouping | undefined
  readonly #where: string
  readonly #having: string

  /** @param outer resolves the names of the queries around a subquery */
  constructor(select: Select, context: Context, outer?: Resolver) {
    this.#context = context
    this.#outer = outer
    this.#source = translateFrom(select.from, {
      context,
      derived: (derived) => nestedBlock(derived, context),
      scope: (columns) => this.#scope((name) => findColumn(columns, name)?.read() ?? (outer ?? unresolved)(name)),
    })
    this.names = new Names(select.items, this.#source.columns)
    const rows = this.#scope((name) => this.names.column(name)?.read() ?? this.#outerColumn(name))
    this.#where = select.where === undefined ? 'true' : translateCondition(select.where, rows)

    const keys = this.#groupingKeys(select)
    // An aggregate of outer columns may belong to the outer query.
    this.#grouping =
      keys &&
      new Grouping(
        keys,
        this.#scope((name) => (this.names.column(name) ?? unresolved(name)).read()),
      )
    this.hasDuplicates = select.isDistinct && isGrouped(select)
    this.output = this.#grouping === undefined ? rows : this.#groupScope(select, this.#grouping)

    const having = this.#aliasScope((name) => this.names.inHaving(name, keys ?? []))
    this.#having = select.having === undefined ? 'true' : translateCondition(select.having, having)
    // MySQL 8.0.33 may then leave that item out when it removes duplicates.
    if (
      select.isDistinct &&
      this.names.items.length > 1 &&
      select.orderBy.some(({ expression }) => expression.kind === 'call')
    )
      unsupported('DISTINCT of several items with an expression in ORDER BY')
    this.order = select.orderBy.map((term) => this.#orderTerm(term))
    this.limit = select.limit && {
      count: this.#rowCount(select.limit.count),
      offset: this.#rowCount(select.limit.offset),
    }
  }

  #scope(column: Resolver, inSubqueries = column): Scope {
    return { context: this.#context, column, block: (select) => nestedBlock(select, this.#context, inSubqueries) }
  }

  /** Some clauses prefer an alias of this block to a column of an outer query. */
  #outerColumn(name: ColumnReference): Value {
    const alias = this.names.alias(name)
    return this.#outer !== undefined && (alias === undefined || alias === name) ? this.#outer(name) : unresolved(name)
  }

  #groupingKeys(select: Select): Expression[] | undefined {
    if (isGrouped(select)) return select.groupBy.map((term) => this.names.groupingKey(term))
    if (!select.isDistinct) return undefined
    if (select.having !== undefined) unsupported('DISTINCT with HAVING but without groups')
    return this.names.items.map(({ expression }) => expression)
  }

  #groupScope(select: Select, grouping: Grouping): Scope {
    // MySQL may drop the GROUP BY of a subquery without checking it.
    const isChecked = this.#context.inputs.checksGrouping && select.groupBy.length > 0 && this.#outer === undefined
    const key = (expression: Expression) =>
      grouping.keys.find((each) => this.names.isSame(each.expression, expression))?.value
    const ungrouped: Resolver = (name) => {
      const column = this.names.column(name)
      if (column === undefined) return this.#outerColumn(name)
      return isChecked ? grouping.dependent(column.read()) : unsupported(`the ungrouped column ${name.name}`)
    }
    const scope = this.#scope((name) => key(name) ?? ungrouped(name))
    return { ...scope, key, aggregate: (aggregate) => grouping.aggregate(aggregate) }
  }

  /** Returns the scope of a clause whose names stand for expressions of the select list's scope. */
  #aliasScope(resolve: (name: ColumnReference) => Expression): Scope {
    const column: Resolver = (name) => translate(resolve(name), this.output)
    const scope = this.#scope(column, (name) => (this.names.isRedefined(name) ? unresolved(name) : column(name)))
    return { ...scope, aggregate: (aggregate) => translate(aggregate, this.output) }
  }

  #orderTerm({ expression, isDescending }: Ordering): OrderTerm {
    const item = this.names.orderedItem(expression)
    if (item !== undefined) return { expression: item, isDescending, scope: this.output }
    // Within an expression, a column hides an alias.
    const scope = this.#aliasScope((name) => (this.names.column(name) ? name : (this.names.alias(name) ?? name)))
    return { expression, isDescending, scope: { ...scope, key: (part) => this.output.key?.(part) } }
  }

  #rowCount(expression: Expression | undefined): number {
    if (expression === undefined) return 0
    const value = expression.kind === 'literal' ? undefined : this.#context.inputs.constant(expression)
    const digits = expression.kind === 'literal' ? expression.source : (value?.constant ?? '')
    // MySQL rejects a double as the parameter.
    if (!/^\d+$/.test(digits) || value?.kind === 'double' || value?.kind === 'decimal')
      unsupported('the value of LIMIT')
    return Math.min(Number(digits), Number.MAX_SAFE_INTEGER)
  }

  /** Returns the terms of `ORDER BY` for DuckDB. @throws Refusal */
  sortKeys(): string[] {
    return this.order
      .map(({ expression, scope, isDescending }) => ({ value: translate(expression, scope), isDescending }))
      .filter(({ value }) => value.constant === undefined && value.kind !== 'null')
      .map(
        ({ value, isDescending }) => `${keyOf(value, 'order')} ${isDescending ? 'DESC NULLS LAST' : 'ASC NULLS FIRST'}`,
      )
  }

  /** Returns the clauses from `FROM` to `HAVING`, once all expressions have been translated. */
  clauses(): string {
    const rows = `FROM ${this.#source.sql()} WHERE ${this.#where}`
    return this.#grouping === undefined
      ? `${rows} AND ${this.#having}`
      : `FROM ${this.#grouping.table(rows)} WHERE ${this.#having}`
  }
}

function nestedBlock(select: Select, context: Context, outer?: Resolver): NestedBlock {
  const block = new QueryBlock(select, context, outer)
  const { limit } = block
  if (block.hasDuplicates) unsupported('DISTINCT with aggregates in a subquery')
  if (limit !== undefined && block.order.length === 0) unsupported('LIMIT without ORDER BY in a subquery')
  const projection = new Projection(context.newAlias())
  const isMergeable = !isGrouped(select) && !select.isDistinct && select.having === undefined && limit === undefined
  const mergedOrigin = (item: Expression): Origin => {
    const origin = block.names.originOf(item)
    return origin === 'other' && item.kind !== 'column' ? 'uncertain' : origin
  }
  const columns = block.names.items.map(({ name, expression }) => {
    const read = () => projection.value(translate(expression, block.output))
    // A `*` may include columns that are neither stored nor used.
    const value = expression.kind === 'column' && limit === undefined ? undefined : read()
    return {
      name,
      origin: isMergeable ? mergedOrigin(expression) : 'other',
      read: () => value ?? read(),
    }
  })
  if (limit === undefined) {
    // The order has no effect, but its terms must not hide a call with side effects.
    for (const { expression, scope } of block.order) translate(expression, scope)
    return { columns, sql: () => projection.table(block.clauses()) }
  }
  // Ties are broken by all columns, so that each use of a common table expression gets the same rows.
  const top = `ORDER BY ${[...block.sortKeys(), ...projection.names]} LIMIT ${limit.count} OFFSET ${limit.offset}`
  return { columns, sql: () => projection.table(`${block.clauses()} ${top}`) }
}
