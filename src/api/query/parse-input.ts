/**
 * Converts a parsed form to the input of an operation, following its shape. Unknown names are ignored as AWS does, because
 * a client may be newer than this version of the API.
 */
import { parseTime } from '../../cluster/volumes/history-time.ts'
import { invalidValue, malformed, missingParameter } from '../errors/api-error.ts'
import type { FormNode } from './form.ts'
import type { Shape, Structure } from './shapes.ts'

export type Input = Readonly<Record<string, unknown>>

/** Kinds of values that an empty text cannot represent. */
const NOT_EMPTY: readonly Shape['kind'][] = ['boolean', 'number', 'timestamp']

/** @throws ApiError `MissingParameter`, `InvalidParameterValue`, `MalformedInput` */
export const parseInput = (shape: Structure, form: FormNode): Input => structure(shape, form, '')

function structure(shape: Structure, node: FormNode, path: string): Input {
  const input: Record<string, unknown> = {}
  for (const { name, shape: of, required } of shape.members) {
    const given = node.get(name)
    // Tools send an empty text for a number that is not set.
    if (given === '' && NOT_EMPTY.includes(of.kind)) continue
    if (given !== undefined) input[name] = memberValue(of, given, path + name)
    else if (required) throw missingParameter(path + name)
  }
  return input
}

function memberValue(shape: Shape, node: FormNode | string, path: string): unknown {
  switch (shape.kind) {
    case 'structure':
      // Clients send an empty structure as its name with an empty value.
      return structure(shape, branch(node, path), `${path}.`)
    case 'list':
      return list(branch(node, path), path).map(([name, item]) => memberValue(shape.item, item, name))
    case 'map': {
      const entries = list(branch(node, path), path).map(([name, entry]) => {
        const pair = branch(entry, name)
        const key = pair.get(shape.keyName)
        const value = pair.get(shape.valueName)
        if (typeof key !== 'string' || value === undefined) throw malformed(`${name} must be a pair of key and value.`)
        return [key, memberValue(shape.value, value, `${path}.${key}`)] as const
      })
      return Object.fromEntries(entries)
    }
    default:
      if (typeof node !== 'string') throw malformed(`${path} has parts, but must be a single value.`)
      return scalar(shape.kind, node, path)
  }
}

function branch(node: FormNode | string, path: string): FormNode {
  if (typeof node !== 'string') return node
  if (node === '') return new Map()
  throw malformed(`${path} must have parts, but is a single value.`)
}

/**
 * Reads `Name.1`, or `Name.<item>.1` with any item name, as the protocol specifies. Items are sorted by their numbers, which
 * may have gaps.
 */
function list(node: FormNode, path: string): [string, FormNode | string][] {
  const numbered = (of: FormNode, name: string) => [...of].map(([part, value]) => numberedItem(part, value, name))
  const items = [...node].flatMap(([part, value]) =>
    typeof value !== 'string' && !/^\d+$/.test(part)
      ? numbered(value, `${path}.${part}`)
      : [numberedItem(part, value, path)],
  )
  return items.sort((a, b) => a.number - b.number).map(({ name, value }) => [name, value])
}

function numberedItem(part: string, value: FormNode | string, path: string) {
  if (!/^\d{1,9}$/.test(part)) throw malformed(`${path}.${part} must be a numbered item of a list.`)
  return { number: Number(part), name: `${path}.${part}`, value }
}

/** Seconds or milliseconds since 1970, a date, or what commands accept (`history-time.ts`). A time without a zone is UTC. */
function timestampMs(text: string): number | undefined {
  if (/^\d{1,12}(\.\d+)?$/.test(text)) return Number(text) * 1000
  if (/^\d{13}$/.test(text)) return Number(text)
  return parseTime(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00Z` : text, Date.now())
}

const BOOLEANS: Readonly<Record<string, boolean>> = { true: true, false: false, 1: true, 0: false }

function scalar(kind: Exclude<Shape['kind'], 'structure' | 'list' | 'map'>, text: string, path: string): unknown {
  switch (kind) {
    case 'string':
      // SQLite, file names and engines would truncate the string there.
      if (text.includes('\0')) throw invalidValue(`Invalid value for ${path}: it has a NUL character.`)
      return text
    case 'boolean': {
      const value = BOOLEANS[text.trim().toLowerCase()]
      if (value === undefined)
        throw malformed(`Invalid value '${text.slice(0, 80)}' for ${path}: true or false expected.`)
      return value
    }
    case 'number': {
      const value = Number(text)
      if (!/^[+-]?\d{1,15}(\.\d{1,15})?$/.test(text.trim()) || !Number.isFinite(value))
        throw malformed(`Invalid value '${text.slice(0, 80)}' for ${path}: a number expected.`)
      return value
    }
    case 'timestamp': {
      const timeMs = timestampMs(text.trim())
      if (timeMs === undefined)
        throw malformed(`Invalid value '${text.slice(0, 80)}' for ${path}: a time in ISO 8601 format expected.`)
      return new Date(timeMs)
    }
    case 'blob':
      return Buffer.from(text, 'base64')
  }
}
