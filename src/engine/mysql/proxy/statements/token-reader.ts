import { literalValue, type Token } from '../../wire/lexer.ts'

/** Reads tokens one after the other. */
export class TokenReader {
  readonly #tokens: readonly Token[]
  at: number

  constructor(tokens: readonly Token[], at = 0) {
    this.#tokens = tokens
    this.at = at
  }

  get next(): Token | undefined {
    return this.#tokens[this.at]
  }

  /** Skips words if they follow. */
  take(...words: readonly string[]): boolean {
    const isNext = words.every((word, i) => {
      const token = this.#tokens[this.at + i]
      return token?.kind === 'word' && token.source === word
    })
    if (isNext) this.at += words.length
    return isNext
  }

  takeOne<const W extends string>(...words: readonly W[]): W | undefined {
    return words.find((word) => this.take(word))
  }

  takeLiteral(): string | undefined {
    const token = this.next
    const value = token === undefined ? undefined : literalValue(token)
    if (value !== undefined) this.at++
    return value
  }

  takeNumber(): number | undefined {
    const token = this.next
    if (token === undefined || !/^\d{1,9}$/.test(token.source)) return undefined
    this.at++
    return Number(token.source)
  }

  /** The end of the last token that was read. */
  get end(): number {
    return this.#tokens[this.at - 1]?.end ?? 0
  }
}
