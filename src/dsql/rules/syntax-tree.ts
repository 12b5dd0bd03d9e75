/** Reads the syntax trees of libpg-query, in which a node is an object with one key, its type. */
import type { DefElem, Node, RangeVar } from 'libpg-query'
import { identifier } from '../../engine/postgres/sql/quoting.ts'

export type NodeType = Node extends infer Each ? (Each extends unknown ? keyof Each : never) : never
type Body<Type extends NodeType> = Extract<Node, Record<Type, unknown>>[Type]

export const typeOf = (node: Node): NodeType => Object.keys(node)[0] as NodeType

export const bodyOf = <Type extends NodeType>(node: Node | undefined, type: Type): Body<Type> | undefined =>
  (node as Partial<Record<Type, Body<Type>>> | undefined)?.[type]

/** Returns the nodes of one type in a list. */
export const bodiesOf = <Type extends NodeType>(nodes: readonly Node[] | undefined, type: Type): Body<Type>[] =>
  (nodes ?? []).flatMap((node) => {
    const body = bodyOf(node, type)
    return body === undefined ? [] : [body]
  })

export type Visitors = { readonly [Type in NodeType]?: (body: Body<Type>) => void }

/** Visits all nodes of a tree. It keeps its own stack, because a long chain of operators makes a deep tree. */
export function visitNodes(tree: Node, visitors: Visitors): void {
  const byType = visitors as Readonly<Record<string, ((body: unknown) => void) | undefined>>
  const waiting: object[] = [tree]
  for (let value = waiting.pop(); value !== undefined; value = waiting.pop())
    for (const [key, child] of Object.entries(value)) {
      if (typeof child !== 'object' || child === null) continue
      if (Object.hasOwn(byType, key)) byType[key]?.(child)
      waiting.push(child)
    }
}

/** Returns the parts of a qualified name. */
export const namesOf = (nodes: readonly Node[] | undefined): string[] =>
  bodiesOf(nodes, 'String').map(({ sval }) => sval ?? '')

/** Returns the name of a relation as SQL, with the parts that the statement has. */
export const relationName = ({ catalogname, schemaname, relname }: RangeVar = {}): string =>
  [catalogname, schemaname, relname].flatMap((part) => (part ? identifier(part) : [])).join('.')

/** Returns the name of an object that may be built in: without a schema, or in `pg_catalog`. */
export function builtInName(nodes: readonly Node[] | undefined): string | undefined {
  const names = namesOf(nodes)
  return names.length === 1 || names.at(-2) === 'pg_catalog' ? names.at(-1) : undefined
}

export const optionOf = (options: readonly Node[] | undefined, name: string): DefElem | undefined =>
  bodiesOf(options, 'DefElem').findLast(({ defname }) => defname === name)

export const textOf = (node: Node | undefined): string | undefined =>
  (bodyOf(node, 'String') ?? bodyOf(node, 'A_Const')?.sval)?.sval

/** Reads an integer. The parser omits zero, and keeps numbers above 32 bits as text. */
export const numberOf = (node: Node | undefined): number =>
  Number(bodyOf(node, 'Float')?.fval ?? (bodyOf(node, 'Integer') ?? bodyOf(node, 'A_Const')?.ival)?.ival ?? 0)
