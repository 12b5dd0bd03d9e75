/**
 * The tokens of a statement. A statement is treated as bytes (`latin1`), so that texts in any character set pass unchanged. This
 * only finds the parts that the server does not understand: the server parses everything that is sent to it.
 */

export interface Token {
  /** `text`: in single or double quotes. `name`: in backticks. */
  readonly kind: 'word' | 'text' | 'name' | 'symbol'
  readonly start: number
  readonly end: number
  /** Words are in upper case. */
  readonly source: string
}

/**
 * Whitespace and comments. `/*!` begins a part that the server runs, which is a symbol here. What is not closed goes on until the end, so
 * that the time does not grow with the square of the length.
 */
const SKIPPED = /(?:\s+|\/\*(?!!).*?(?:\*\/|$)|#[^\n]*|--(?=[\s\0]|$)[^\n]*)+/sy
const TOKEN =
  /([\w$\x80-\xff@.]+)|('(?:[^'\\]+|\\.|'')*(?:'|\\?$)|"(?:[^"\\]+|\\.|"")*(?:"|\\?$))|(`(?:[^`]+|``)*(?:`|$))|./sy

export function* tokensOf(statement: string): Generator<Token> {
  for (let at = 0; at < statement.length; ) {
    SKIPPED.lastIndex = at
    if (SKIPPED.test(statement)) at = SKIPPED.lastIndex
    TOKEN.lastIndex = at
    const found = TOKEN.exec(statement)
    if (found === null) return
    const [source, word, text, name] = found
    const kind = word !== undefined ? 'word' : text !== undefined ? 'text' : name !== undefined ? 'name' : 'symbol'
    at = TOKEN.lastIndex
    yield { kind, start: found.index, end: at, source: kind === 'word' ? source.toUpperCase() : source }
  }
}

const ESCAPES: Readonly<Record<string, string>> = { 0: '\0', b: '\b', n: '\n', r: '\r', t: '\t', Z: '\x1a' }

/** The value of a text in quotes, or of a hexadecimal literal; undefined for other tokens. */
export function literalValue({ kind, source }: Token): string | undefined {
  if (kind === 'text') {
    const quote = source[0]!
    return source
      .slice(1, -1)
      .replace(/\\(.)|(["'])\2/gs, (pair, escaped: string | undefined, doubled: string | undefined) =>
        escaped !== undefined ? (ESCAPES[escaped] ?? escaped) : doubled === quote ? quote : pair,
      )
  }
  const digits = /^0X((?:[\dA-F]{2})+)$/.exec(source)?.[1]
  return digits === undefined ? undefined : Buffer.from(digits, 'hex').toString('latin1')
}
