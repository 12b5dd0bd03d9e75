/**
 * The query protocol of EC2. It differs from that of other services: lists have no element of their own in requests, and all names in
 * answers begin with a lower-case letter. The SDK's package with EC2's schema is larger than all others together, so the
 * operations here read and write their values without it.
 */
import type { FormNode } from '../../query/form.ts'
import { escapeXml } from '../../query/response-xml.ts'
import type { Shape } from '../../query/shapes.ts'

export type Value = string | number | boolean | null | undefined | readonly Value[] | { readonly [name: string]: Value }

export type Output = { readonly [name: string]: Value }

const NAMESPACE = 'http://ec2.amazonaws.com/doc/2016-11-15/'

export const isNode = (value: FormNode | string | undefined): value is FormNode => value instanceof Map

/** The items of `Name.1`, `Name.2` ... in this order. */
export function listOf(form: FormNode, name: string): (FormNode | string)[] {
  const list = form.get(name)
  if (!isNode(list)) return []
  return [...list].sort(([a], [b]) => Number(a) - Number(b)).map(([, item]) => item)
}

export const textsOf = (form: FormNode, name: string): string[] =>
  listOf(form, name).filter((item): item is string => typeof item === 'string')

export const nodesOf = (form: FormNode, name: string): FormNode[] => listOf(form, name).filter(isNode)

/** Converts a form to an object, for the log of calls. */
export const toObject = (form: FormNode): Record<string, unknown> =>
  Object.fromEntries([...form].map(([name, value]) => [name, isNode(value) ? toObject(value) : value]))

export function shapeOf(form: FormNode, name: string): Shape & { readonly kind: 'structure' } {
  const members = [...form].map(([member, value]) => ({
    name: member,
    shape: isNode(value) ? shapeOf(value, member) : ({ kind: 'string' } as const),
    required: false,
    sensitive: false,
  }))
  return { kind: 'structure', name, members }
}

function element(name: string, value: Value): string {
  if (value === undefined || value === null) return ''
  if (Array.isArray(value)) return `<${name}>${value.map((item) => element('item', item)).join('')}</${name}>`
  if (typeof value !== 'object') return `<${name}>${escapeXml(String(value))}</${name}>`
  const members = Object.entries(value as Readonly<Record<string, Value>>)
  return `<${name}>${members.map(([member, each]) => element(member, each)).join('')}</${name}>`
}

export function responseXml(operation: string, requestId: string, output: Output): string {
  const members = Object.entries({ requestId, ...output }).map(([name, value]) => element(name, value))
  return `<?xml version="1.0" encoding="UTF-8"?>\n<${operation}Response xmlns="${NAMESPACE}">${members.join('')}</${operation}Response>`
}
