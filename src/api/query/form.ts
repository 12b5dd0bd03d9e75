/** Parses a request of the query protocol, `Filters.Filter.1.Name=engine&...`, to a tree of its dotted names. */
import { malformed } from '../errors/api-error.ts'

export type FormNode = Map<string, FormNode | string>

/** The deepest names of the API have seven parts. */
const DEPTH_MAX = 16
/** Twenty parameters of a parameter group need 60, a hundred filter values 100. */
const PARAMETERS_MAX = 4096

function put(root: FormNode, name: string, value: string): void {
  const parts = name.split('.')
  if (parts.length > DEPTH_MAX) throw malformed(`${name.slice(0, 80)} has too many parts.`)
  const last = parts.pop() ?? ''
  let node = root
  for (const part of parts) {
    let next = node.get(part)
    if (typeof next === 'string') throw malformed(`${part} is a value, and cannot have parts.`)
    if (next === undefined) {
      next = new Map()
      node.set(part, next)
    }
    node = next
  }
  if (node.has(last)) throw malformed(`Duplicate parameter: ${name.slice(0, 80)}.`)
  node.set(last, value)
}

/** @param text the body, or the query string of the URL */
export function parseForm(text: string): FormNode {
  const root: FormNode = new Map()
  // Counted before they are decoded, which happens before the caller is authorized.
  if (text.matchAll(/[^&]+/g).drop(PARAMETERS_MAX).next().done !== true)
    throw malformed(`A request can have at most ${PARAMETERS_MAX} parameters.`)
  for (const [name, value] of new URLSearchParams(text)) put(root, name, value)
  return root
}

/** @returns undefined when it is missing, or has parts */
export function formValue(form: FormNode, name: string): string | undefined {
  const value = form.get(name)
  return typeof value === 'string' ? value : undefined
}
