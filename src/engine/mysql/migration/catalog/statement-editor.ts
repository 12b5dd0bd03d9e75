/** A statement whose tokens can be replaced. Texts are bytes (`latin1`). Pure. */
import { isBlank, lex, literalValue, type Quoting, type Token } from '../../wire/lexer.ts'

/** Yields the tokens as a server of this release sees them: executable comments are unwrapped or dropped. */
function* executedTokens(sql: string, quoting: Quoting, release: number): Generator<Token> {
  let isSkipping = false
  for (const token of lex(sql, quoting)) {
    const { kind, source } = token
    if (kind === 'comment' && (source === '*/' || source.startsWith('/*!'))) {
      isSkipping = Number(source.slice('/*!'.length)) > release
      yield { ...token, source: ' ' }
    } else if (!isSkipping) yield token
  }
}

export class StatementEditor {
  /** The tokens that are not blank: words in upper case, and others as written. Positions refer to this list. */
  readonly words: string[] = []
  /** The number of parentheses around each token. */
  readonly depths: number[] = []
  readonly quoting: Quoting
  readonly #tokens: Token[] = []
  readonly #blanks: string[] = []
  readonly #replacements = new Map<number, string>()

  constructor(sql: string, quoting: Quoting, release: number) {
    this.quoting = quoting
    let blank = ''
    let depth = 0
    for (const token of executedTokens(sql, quoting, release)) {
      if (isBlank(token)) {
        blank += token.source
        continue
      }
      if (token.source === ')') depth--
      this.words.push(token.kind === 'word' ? token.source.toUpperCase() : token.source)
      this.depths.push(depth)
      this.#tokens.push(token)
      this.#blanks.push(blank)
      if (token.source === '(') depth++
      blank = ''
    }
  }

  /** Returns the first words, with spaces between them. */
  head(count: number): string {
    return this.words.slice(0, count).join(' ')
  }

  isText(at: number): boolean {
    return this.#tokens[at]?.kind === 'text'
  }

  /** Returns a name or a string without its quotes. */
  bytesAt(at: number): Buffer {
    const token = this.#tokens[at]
    if (token === undefined) return Buffer.alloc(0)
    const bytes =
      token.kind === 'name' ? token.source.slice(1, -1).replaceAll('``', '`') : literalValue(token, this.quoting)
    return Buffer.from(bytes ?? token.source, 'latin1')
  }

  /** Decodes `bytesAt` as UTF-8. */
  valueAt(at: number): string {
    return this.bytesAt(at).toString()
  }

  /** Returns the position of the parenthesis that closes the one at `open`. */
  closing(open: number): number {
    const at = this.depths.indexOf(this.depths[open]!, open + 1)
    return at < 0 ? this.words.length : at
  }

  /** Returns the first and last position of each item in the parentheses that begin at `open`. */
  items(open: number): (readonly [first: number, last: number])[] {
    const items: [number, number][] = []
    const end = this.closing(open)
    for (let first = open + 1, at = first; at <= end; at++) {
      if (at < end && (this.words[at] !== ',' || this.depths[at] !== this.depths[open]! + 1)) continue
      items.push([first, at - 1])
      first = at + 1
    }
    return items
  }

  replace(first: number, last: number, text: string): void {
    for (let at = first; at <= last; at++) this.#replacements.set(at, at === first ? text : '')
  }

  surround(first: number, last: number, before: string, after: string): void {
    this.#replacements.set(first, before + this.#textAt(first))
    this.#replacements.set(last, this.#textAt(last) + after)
  }

  #textAt(at: number): string {
    return this.#replacements.get(at) ?? this.#tokens[at]?.source ?? ''
  }

  /** Returns some tokens, each with the blanks before it. */
  text(first: number, last: number): string {
    return this.#blanks
      .slice(first, last + 1)
      .map((blank, i) => blank + this.#textAt(first + i))
      .join('')
  }

  get bytes(): Buffer {
    return Buffer.from(this.text(0, this.words.length - 1), 'latin1')
  }
}
