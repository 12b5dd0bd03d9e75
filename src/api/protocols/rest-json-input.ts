/** The input of a request in AWS's REST-JSON protocol: members are in its path, its query, its headers and its body. */
import { decodeUserText } from '../../system/text/user-text.ts'
import { malformed } from '../errors/api-error.ts'
import type { Shape, Structure } from '../query/shapes.ts'
import { checkValueCount, outlineJson } from './document-size.ts'
import { ExactInteger, readDocument } from './rpc-document.ts'

/** The parts of a request, not yet parsed. They can be sent to another process. */
export interface RestInput {
  /** The members that are outside of the body, by their names. */
  readonly texts: Readonly<Record<string, readonly string[]>>
  readonly body: Uint8Array
}

/** Keeps all digits of integers that a double cannot hold. */
const exactIntegers = (_: string, value: unknown, { source = '' }: { source?: string } = {}): unknown =>
  typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d{1,20}$/.test(source)
    ? new ExactInteger(source)
    : value

function parseBody(text: string): unknown {
  if (text === '') return {}
  try {
    // A reviver makes parsing several times slower.
    return JSON.parse(text, /:\s*-?\d{16}/.test(text) ? exactIntegers : undefined)
  } catch {
    throw malformed('The body is not valid JSON.')
  }
}

/** Text that is not of the member's type stays a string, which `readDocument` refuses. */
function fromTexts(shape: Shape, texts: readonly string[]): unknown {
  if (shape.kind === 'list') return texts.map((text) => fromTexts(shape.item, [text]))
  const [text = ''] = texts
  if (shape.kind === 'number' && /^-?\d+(?:\.\d+)?$/.test(text)) return Number(text)
  return shape.kind === 'boolean' && /^(?:true|false)$/.test(text) ? text === 'true' : text
}

type Input = Readonly<Record<string, unknown>>

/** @returns the input; its numbers are `bigint` where a double would lose digits @throws ApiError */
export function readRestInput(shape: Structure, { texts, body }: RestInput, valuesMax?: number): Input {
  const json = decodeUserText(body)
  checkValueCount(outlineJson(json).values, valuesMax)
  return readJson(shape, texts, json)
}

/** Reads a large request cheaply. @returns the input with empty lists in its body, and the number of all values @throws ApiError */
export function readRestOutline(shape: Structure, { texts, body }: RestInput): { input: Input; values: number } {
  const { text, values } = outlineJson(decodeUserText(body))
  return { input: readJson(shape, texts, text), values }
}

function readJson(shape: Structure, texts: RestInput['texts'], json: string): Input {
  const document = parseBody(json)
  if (typeof document !== 'object' || document === null || Array.isArray(document)) return readDocument(shape, document)
  const outside = shape.members
    .filter(({ binding }) => binding !== undefined)
    .map(({ name, shape: type }) => [name, texts[name] && fromTexts(type, texts[name])])
  return readDocument(shape, { ...document, ...Object.fromEntries(outside) })
}
