/** Locates syntax errors in JSON without quoting the text, which may contain secrets. */

/** Longer texts would block the thread during the search. */
const SEARCHED_CHARS_MAX = 1 << 20

/** @returns the length for valid text and for text that only ends early; undefined if V8 names no position */
function reportedOffset(text: string): number | undefined {
  try {
    JSON.parse(text)
    return text.length
  } catch (error) {
    const { message } = error as SyntaxError
    if (message === 'Unexpected end of JSON input') return text.length
    const offset = / at position (\d+) \(line \d+ column \d+\)$/.exec(message)?.[1]
    return offset === undefined ? undefined : Number(offset)
  }
}

/** Finds the longest prefix without an error, as V8 names no position for an unexpected token. */
function searchOffset(text: string): number {
  let [good, bad] = [0, text.length]
  while (bad - good > 1) {
    const middle = (good + bad) >> 1
    if (reportedOffset(text.slice(0, middle)) === middle) good = middle
    else bad = middle
  }
  return good
}

/** Completes a sentence about a text that `JSON.parse` has refused. */
export function invalidJsonText(text: string): string {
  const offset = reportedOffset(text) ?? (text.length <= SEARCHED_CHARS_MAX ? searchOffset(text) : undefined)
  if (offset === undefined) return 'is not valid JSON'
  let [line, lineStart] = [1, 0]
  for (let end = text.indexOf('\n'); end >= 0 && end < offset; end = text.indexOf('\n', end + 1))
    [line, lineStart] = [line + 1, end + 1]
  const problem = offset === text.length ? 'unexpected end' : 'error'
  return `is not valid JSON: ${problem} at line ${line}, column ${offset - lineStart + 1}`
}
