/** Splits the text of a message into statements and classifies them, with PostgreSQL's own parser. */
import { hasSqlDetails, loadModule, parseSync } from 'libpg-query'
import { extractAwsSyntax } from './aws-syntax.ts'
import { classify } from './classification.ts'
import { SqlStateError } from './errors.ts'
import { type Meaning, type ParsedText, type Refusal, refusalOf, type Statement } from './statement.ts'

/** Must be awaited before the first text is parsed. */
export const loadParser = (): Promise<void> => loadModule()

/** Counts the characters of UTF-8 text: all bytes that do not continue one. */
function countCharacters(bytes: Buffer): number {
  let count = 0
  for (const byte of bytes) if ((byte & 0xc0) !== 0x80) count++
  return count
}

function statementsOf(text: string): Statement[] {
  const { bytes, asyncStarts, mappings } = extractAwsSyntax(text)
  const trees = text.trim() === '' ? [] : (parseSync(`${bytes}`).stmts ?? [])
  const found: { start: number; end: number; meaning: Meaning }[] = [
    ...trees.map(({ stmt, stmt_location: start = 0, stmt_len: length }) => ({
      start,
      end: length === undefined ? bytes.length : start + length,
      meaning: classify(stmt!, asyncStarts.has(start)),
    })),
    ...mappings.map(({ start, end, definition }) => ({ start, end, meaning: definition })),
  ].sort((a, b) => a.start - b.start)
  const original = mappings.length === 0 ? bytes : Buffer.from(text)
  let counted = 0
  let offset = 0
  return found.map(({ start, end, meaning }) => {
    offset += countCharacters(original.subarray(counted, start))
    counted = start
    return { ...meaning, text: bytes.toString('utf8', start, end), offset }
  })
}

function refusalOfParser(error: unknown): Refusal {
  if (error instanceof SqlStateError) return refusalOf(error)
  const message = error instanceof Error ? error.message : `${error}`
  if (/^stack depth|WASM memory/.test(message)) return { sqlState: '54001', message: 'statement is too complex' }
  return { sqlState: '42601', message, ...(hasSqlDetails(error) && { position: error.sqlDetails!.cursorPosition + 1 }) }
}

export function parseText(text: string): ParsedText {
  try {
    return { statements: statementsOf(text) }
  } catch (error) {
    return { refusal: refusalOfParser(error) }
  }
}
