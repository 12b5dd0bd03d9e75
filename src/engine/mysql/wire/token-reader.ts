import { DEFAULT_QUOTING, literalValue, type Quoting, type Token } from './lexer.ts'

/** Reads tokens one after the other. */
export class TokenReader {
  readonly #tokens: readonly Token[]
  readonly #quoting: Quoting
  at: number

  constructor(tokens: readonly Token[], at = 0, quoting = DEFAULT_QUOTING) {
    this.#tokens = tokens
    this.#quoting = quoting
    this.at = at
  }

  peek(ahead = 0): Token | undefined {
    return this.#tokens[this.at + ahead]
  }

  /** Returns a word, which `tokensOf` has put in upper case; '' for other tokens. */
  keyword(ahead = 0): string {
    const token = this.peek(ahead)
    return token?.kind === 'word' ? token.source : ''
  }

  /** Skips a sequence of keywords if it follows. */
  take(...keywords: readonly string[]): boolean {
    const follows = keywords.every((keyword, i) => this.keyword(i) === keyword)
    if (follows) this.at += keywords.length
    return follows
  }

  takeOne<const W extends string>(...words: readonly W[]): W | undefined {
    return words.find((word) => this.take(word))
  }

  takeLiteral(): string | undefined {
    const token = this.peek()
    const value = token === undefined ? undefined : literalValue(token, this.#quoting)
    if (value !== undefined) this.at++
    return value
  }

  takeNumber(): number | undefined {
    const token = this.peek()
    if (token === undefined || !/^\d{1,9}$/.test(token.source)) return undefined
    this.at++
    return Number(token.source)
  }

  /** The end of the last token that was read. */
  get end(): number {
    return this.peek(-1)?.end ?? 0
  }
}
