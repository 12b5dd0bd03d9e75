/**
 * Removes single-quoted strings and numbers from SQL that is too long for the lexer, or arrives in pieces. What remains of a bulk
 * `INSERT` is short. It takes some milliseconds for each mebibyte. Pure.
 */
import type { Quoting } from './lexer.ts'

const [QUOTE, DOUBLE_QUOTE, BACKTICK, BACKSLASH, HASH, NEWLINE, SPACE, SLASH, BANG] = Buffer.from('\'"`\\#\n /!')
const pairOf = (text: string): number => Buffer.from(text).readUInt16BE()
const [DASHES, COMMENT_START, COMMENT_END] = ['--', '/*', '*/'].map(pairOf)

export class LiteralFilter {
  readonly #hasEscapes: boolean
  /** The character that ends the current string, name or comment; undefined outside of them. */
  #closing: number | undefined
  #isEscaped = false
  /** The previous two characters. */
  #pair = 0

  constructor({ hasBackslashEscapes }: Quoting) {
    this.#hasEscapes = hasBackslashEscapes
  }

  /** @param piece bytes as `latin1` */
  push(piece: string): string {
    let [code, from] = ['', 0]
    for (let at = 0; at < piece.length; at++) {
      const wasInString = this.#closing === QUOTE
      this.#take(piece.charCodeAt(at))
      if (wasInString) from = at + 1
      else if (this.#closing === QUOTE) {
        code += `${piece.slice(from, at)} `
        from = at + 1
      }
    }
    return (code + piece.slice(from)).replace(/([(,]) ?(?:-?[\d.]+|0x[\da-f]+|null)(?=[,)])/gi, '$1')
  }

  #take(character: number): void {
    const [closing, before] = [this.#closing, this.#pair]
    this.#pair = ((before << 8) | character) & 0xffff
    if (this.#isEscaped) this.#isEscaped = false
    else if (closing !== undefined) {
      this.#isEscaped = character === BACKSLASH && this.#hasEscapes && (closing === QUOTE || closing === DOUBLE_QUOTE)
      if (closing === SLASH ? this.#pair !== COMMENT_END : character !== closing) return
      this.#closing = undefined
      this.#pair = 0
    } else if (before === COMMENT_START && character !== BANG) this.#closing = SLASH
    else if (character === HASH || (before === DASHES && character <= SPACE! && character !== NEWLINE))
      this.#closing = NEWLINE
    else if (character === QUOTE || character === DOUBLE_QUOTE || character === BACKTICK) this.#closing = character
  }
}
