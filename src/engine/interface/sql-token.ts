/** A token of an engine's lexer (`wire/lexer.ts`). The tokens of a text together are that text. */
export interface SqlToken {
  /** `text`: a string constant, with its quotes. `name`: a quoted identifier. */
  readonly kind: 'space' | 'comment' | 'word' | 'name' | 'text' | 'number' | 'parameter' | 'symbol'
  readonly start: number
  readonly end: number
  readonly source: string
  /** Whether the input ends within this text, name or block comment. */
  readonly isUnterminated: boolean
}

export type Lexer = (sql: string) => Iterable<SqlToken>
