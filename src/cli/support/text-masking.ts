/**
 * Removes rows and secrets from Borealis's own messages. Many of them repeat an error of an engine, which may contain any text. So
 * besides the places where values usually stand, every word is masked that is not known to be harmless. Pure.
 */

const MASK = '***'
const WORD = /[\p{L}\p{M}\p{N}]+/gu

/** Numbers up to the length of a time in milliseconds, with units; parts of ISO times; storage nodes. */
const FIGURE = /^(?:\d{1,13}(?:m?s|[kmgt]i?b)?|\d\dt\d\d|\d{2,9}z|[a-c]\d{1,3})$/

/** Three or more groups of digits that are not a date, as in the number of a card or a phone. */
const GROUPED_DIGITS = /(?<![\w.:-])(?!\d{4}-\d\d-\d\d\b|\d{4}-\d\d-\d\dT)\d{2,6}(?:[ -]\d{2,6}){2,}/g

/** The start of a statement, or of the details of an engine's error. */
const ENGINE_TEXT =
  /\b(?:(?:SELECT|INSERT|UPDATE|DELETE|REPLACE|MERGE|VALUES|COPY|CREATE|ALTER|GRANT|SET|CALL|DO|CHANGE) |(?:DETAIL|STATEMENT|CONTEXT|QUERY):|Key \(|[Ff]ailing row |-----BEGIN )/

/** Matches quotation marks, but not the apostrophe of "a host's" or "the hosts' disks". */
const QUOTE = /["`]|\$\w*\$|(?<!\p{L})'|(?<=\p{L})(?<!\p{L}{2}s)'(?!s\b)/gu

/** etcd's lines, in JSON or in its earlier format. They have keys, and only the sizes of values. */
const ETCD_LINE = /^(?:\{"level":"\w+","ts":|\d{4}-\d\d-\d\d [\d:.]+ [CEWNIDT] \| |raft\d{4}\/|\[WARNING\] )/

export const wordsOf = (text: string): string[] => text.toLowerCase().match(WORD) ?? []

/** Values may contain quotes, so all up to the last one is masked. Without a closing one, the line was truncated. */
function maskQuoted(line: string): string {
  const [first, ...others] = line.matchAll(QUOTE)
  if (first === undefined) return line
  const last = others.at(-1)
  const isClosed = last !== undefined && others.filter(([mark]) => mark === first[0]).length % 2 === 1
  return line.slice(0, first.index) + MASK + (isClosed ? line.slice(last.index + last[0].length) : '')
}

export class TextMasking {
  readonly #known: ReadonlySet<string>
  /** The same word gets the same number, so that an id can be followed through all files. */
  readonly #numbers = new Map<string, number>()

  /** @param known the words that are kept, in lower case */
  constructor(known: ReadonlySet<string>) {
    this.#known = known
  }

  #word(word: string): string {
    const lower = word.toLowerCase()
    if (FIGURE.test(lower) || this.#known.has(lower)) return word
    return `<${this.#numbers.getOrInsert(word, this.#numbers.size + 1)}>`
  }

  #line(line: string): string {
    const start = line.search(ENGINE_TEXT)
    return maskQuoted(start < 0 ? line : line.slice(0, start) + MASK)
      .replace(/:\/\/[^\s/]*@/g, `://${MASK}@`)
      .replace(/\?\S+/g, `?${MASK}`)
      .replace(/(password|secret|token|key) ?= ?\S+/gi, `$1=${MASK}`)
      .replace(GROUPED_DIGITS, MASK)
      .replace(/[\p{Cc}\p{Cf}]/gu, ' ')
      .replace(WORD, (word) => this.#word(word))
  }

  text(text: string): string {
    return text.replace(/[^\n]+/g, (line) => this.#line(line))
  }

  /** Keeps the lines that etcd has written. */
  etcdLog(text: string): string {
    return text.replace(/[^\n]+/g, (line) => (ETCD_LINE.test(line) ? line : this.#line(line)))
  }

  /** Returns a copy of JSON data with masked strings. */
  data(value: unknown): unknown {
    return JSON.parse(JSON.stringify(value), (_, each: unknown) => (typeof each === 'string' ? this.text(each) : each))
  }
}
