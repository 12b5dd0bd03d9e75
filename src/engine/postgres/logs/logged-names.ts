/**
 * Escapes the names of users and databases in the log. Any client chooses them, without a password, and PostgreSQL copies
 * them into the prefix of a line unchanged: a name with a line break can look exactly like further entries. So the engine's
 * `log_line_prefix` has a random mark before and after the names, which is removed here. Text is latin1.
 */
import { randomBytes } from 'node:crypto'

export const LOG_LINE_PREFIX = '%m:%r:%u@%d:[%p]:%e:'

/** The mark of all engines of this process, which they do not outlive. */
export const NAME_MARK = `{${randomBytes(8).toString('hex')}}`

export const MARKED_PREFIX = LOG_LINE_PREFIX.replace('%u@%d', `${NAME_MARK}%u@%d${NAME_MARK}`)

/** Control characters, and the line separators of Unicode in UTF-8. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is escaped
const CONTROLS = /[\x00-\x1f\x7f]|\xc2\x85|\xe2\x80[\xa8\xa9]/g
/** Colons that would look like the end of a prefix, or of a severity. */
const SEPARATORS = /:(?=\[| {2})/g
const SHORT_FORMS: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

const escaped = (text: string): string =>
  SHORT_FORMS[text] ?? Buffer.from(text, 'latin1').toString('hex').replace(/../g, '\\x$&')

export const escapeControls = (text: string): string => text.replace(CONTROLS, escaped)

/** Whether a name in a prefix has been escaped, so that the message may contain it as it was. */
export const hasEscapedNames = (prefix: string): boolean => /\\[nrtx]/.test(prefix)

/** Two names of 63 bytes, and `@`. PostgreSQL logs longer ones when it refuses a malformed request. */
const NAMES_CHARS_MAX = 127
/** Such a request has at most 10,000 bytes, and a user's name may be that of the database as well. */
const MARK_DISTANCE_MAX = 20_000
/** The limit of the text before the first mark: a time and the name of a host. */
const HEAD_CHARS_MAX = 2048

const escapeNames = (names: string): string =>
  escapeControls(names.slice(0, NAMES_CHARS_MAX)).replace(SEPARATORS, escaped)

/** Receives the format `stderr` in pieces of any size. */
export class NameEscaping {
  /** The part of a line with which the held text begins. Marks in a message are left as they are. */
  #part: 'head' | 'names' | 'message' = 'head'
  #held = ''

  push(chunk: string): string {
    const text = this.#held + chunk
    const out: string[] = []
    let at = 0
    while (at < text.length) {
      const next = this.#part === 'names' ? this.#readNames(text, at, out) : this.#readLine(text, at, out)
      if (next === undefined) break
      at = next
    }
    this.#held = text.slice(at)
    return out.join('')
  }

  /** @returns the position after what was read; undefined if more text is needed */
  #readLine(text: string, at: number, out: string[]): number | undefined {
    const end = text.indexOf('\n', at) + 1
    const line = text.slice(at, end === 0 ? text.length : end)
    // PostgreSQL begins the further lines of a message with a tab.
    if (this.#part === 'head' && !line.startsWith('\t')) {
      const markAt = line.slice(0, HEAD_CHARS_MAX).indexOf(NAME_MARK)
      if (markAt >= 0) {
        out.push(line.slice(0, markAt))
        this.#part = 'names'
        return at + markAt + NAME_MARK.length
      }
      if (end === 0 && line.length < HEAD_CHARS_MAX) return undefined
    }
    out.push(line)
    this.#part = end === 0 ? 'message' : 'head'
    return at + line.length
  }

  #readNames(text: string, at: number, out: string[]): number | undefined {
    const end = text.indexOf(NAME_MARK, at)
    if (end < 0 && text.length - at <= MARK_DISTANCE_MAX + NAME_MARK.length) return undefined
    this.#part = 'message'
    // The engine does not write a single mark.
    if (end < 0) return at
    out.push(escapeNames(text.slice(at, end)))
    return end + NAME_MARK.length
  }
}
