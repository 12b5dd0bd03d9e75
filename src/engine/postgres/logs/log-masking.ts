/**
 * Masks secrets in an entry of PostgreSQL's log. If an entry mentions a password, or a statement that may contain one, all
 * string constants in it are masked. It is not possible to find out which of them is the secret, for example in `dblink('...')`,
 * in `VALUES ($1, $2)` with its parameters, or in a statement with a syntax error. Text is latin1, with one character for each
 * byte, because databases use different encodings.
 */

/** A part of an entry. */
export interface LogText {
  readonly text: string
  /** SQL, perhaps after a word, as in `statement: SELECT 1`; otherwise a message of PostgreSQL. */
  readonly isStatement: boolean
}

export const MASK = '***'

/** Statements for roles, servers, user mappings and subscriptions can contain passwords and connection strings. */
const ACCESS = /\b(?:create|alter)\b[^;']{0,200}?\b(?:role|user|group|server|subscription)\b/i
const SENSITIVE =
  /pass(?:w|phrase|code)|\bpwd\b|secret|credential|conninfo|crypt|dblink|scram-sha|:\/\/[^\s/]*@|(?:access|api|private|secret)_?key/i
/** The token at a syntax error, which may be the password. */
const NEAR = /( at or near ")(.*)(")/s
/** `Key (password)=(...) already exists`, `Failing row contains (...)` */
const ROW = /\)=\(|row contains \(/
const QUOTED = /"([^"]+)"/g
/** The maximum number of quotations in a message that are compared with all constants. */
const QUOTED_MAX = 20

type Span = readonly [from: number, to: number]

/** The start of a comment, a string constant or a quoted name. */
const OPENING = /--|\/\*|['"]|\$(?:[A-Za-z_\x80-\xff][\w\x80-\xff]*)?\$/g
/** The text before the body of a function or `DO`, which contains statements and may contain other bodies. */
const BODY = /\b(?:as|do|atomic|language\s+\w+)\s*$/i

const DEPTH_MAX = 4

/** Finds the end of a comment, which may contain others. @param from the position after `/*` @returns undefined if it has no end */
function commentEnd(text: string, from: number): number | undefined {
  const border = /\/\*|\*\//g
  border.lastIndex = from
  for (let depth = 1, found = border.exec(text); found !== null; found = border.exec(text)) {
    depth += found[0] === '/*' ? 1 : -1
    if (depth === 0) return border.lastIndex
  }
  return undefined
}

/** Finds the end of the quoted text that starts at `from`. @returns the index of the closing quote, or the text's length */
function closingQuote(text: string, from: number, quote: string, hasEscapes: boolean): number {
  for (let at = from; ; at++) {
    at = text.indexOf(quote, at)
    if (at < 0) return text.length
    if (hasEscapes) {
      let first = at
      while (first > from && text[first - 1] === '\\') first--
      if ((at - first) % 2 === 1) continue
    }
    if (text[at + 1] !== quote) return at
    at++
  }
}

/**
 * Finds the contents of string constants.
 * @param hasEscapes whether a backslash escapes the next character in all constants, not only in `E'...'`. This is the case
 * with `standard_conforming_strings = off`, which a session can set.
 */
function findConstants({ text, isStatement }: LogText, hasEscapes: boolean, offset = 0, depth = 1): Span[] {
  const spans: Span[] = []
  for (let at = 0; ; ) {
    OPENING.lastIndex = at
    const found = OPENING.exec(text)
    if (found === null) return spans
    const [opening] = found
    const from = found.index + opening.length
    if (opening === '--') {
      const end = isStatement ? text.indexOf('\n', from) : from
      at = end < 0 ? text.length : end
    } else if (opening === '/*') {
      const end = isStatement ? commentEnd(text, from) : from
      if (end === undefined) spans.push([from + offset, text.length + offset])
      at = end ?? text.length
    } else if (opening === '"') {
      const to = closingQuote(text, from, '"', false)
      at = to === text.length ? from : to + 1
      // A name rarely contains `'`. Its closing quote is probably missing, so this may include constants.
      if (to < text.length && text.slice(from, to).includes("'")) spans.push([from + offset, to + offset])
    } else if (opening === "'") {
      const before = text.slice(Math.max(0, found.index - 2), found.index)
      at = from
      // An apostrophe in an English word.
      if (!isStatement && /\w\w/.test(before) && /\w/.test(text[from] ?? '')) continue
      const to = closingQuote(text, from, "'", hasEscapes || /(?:^|\W)e$/i.test(before))
      spans.push([from + offset, to + offset])
      at = to + 1
    } else {
      const closing = text.indexOf(opening, from)
      const to = closing < 0 ? text.length : closing
      if (depth < DEPTH_MAX && BODY.test(text.slice(Math.max(0, found.index - 80), found.index))) {
        const body = { text: text.slice(from, to), isStatement }
        for (const span of findConstants(body, hasEscapes, from + offset, depth + 1)) spans.push(span)
      } else spans.push([from + offset, to + offset])
      at = to + opening.length
    }
  }
}

/** Finds everything that is a constant with or without backslash escapes. */
function findConstantsEitherWay(part: LogText): Span[] {
  const spans = findConstants(part, false)
  if (!part.text.includes("\\'")) return spans
  const merged: [number, number][] = []
  for (const [from, to] of [...spans, ...findConstants(part, true)].sort((a, b) => a[0] - b[0])) {
    const last = merged.at(-1)
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], to)
    else merged.push([from, to])
  }
  return merged
}

function replaceSpans(text: string, spans: readonly Span[]): string {
  let at = 0
  const parts: string[] = []
  for (const [from, to] of spans) {
    parts.push(text.slice(at, from), MASK)
    at = to
  }
  return parts.join('') + text.slice(at)
}

/** Masks secrets outside of constants: in URLs and connection strings, and passwords without quotes. */
const maskUnquotedSecrets = (text: string, mayHavePassword: boolean): string => {
  const masked = text
    .replaceAll(/(:\/\/[^\s:@/]*:)[^\s/]*@/g, `$1${MASK}@`)
    .replaceAll(/(\bpass(?:word|phrase)=)(?!['"$])[^\s'",;)]+/gi, `$1${MASK}`)
  return mayHavePassword
    ? masked.replaceAll(/(\bpassword\s+)(?!null\b|(?:e|n|u&)?'|\$|--|\/\*)("[^"]*"?|[^\s'",;()]+)/gi, `$1${MASK}`)
    : masked
}

function maskRow(text: string): string {
  const found = ROW.exec(text)
  if (found === null) return text
  const end = text.lastIndexOf(')')
  const from = found.index + found[0].length
  return text.slice(0, from) + MASK + (end < from ? '' : text.slice(end))
}

/** Masks parts of the statement that a message of PostgreSQL quotes. */
function maskQuotations(text: string, secrets: string): string {
  let count = 0
  return maskRow(text.replace(NEAR, `$1${MASK}$3`)).replaceAll(QUOTED, (quoted, content: string) =>
    content !== MASK && (++count > QUOTED_MAX || secrets.includes(content)) ? `"${MASK}"` : quoted,
  )
}

/** An entry of `pgaudit`: columns separated by commas, the eighth of which is the statement, and then its parameters. */
const AUDIT = /^AUDIT: (?:SESSION|OBJECT),/
const AUDIT_COLUMN = /(?:^|,)("(?:[^"]|"")*"?|[^,]*)/g
const AUDIT_STATEMENT = 7
/** The texts that `pgaudit` writes instead of parameters. */
const NO_PARAMETERS = ['', '<none>', '<not logged>']

function maskAudit(text: string): string | undefined {
  const columns = [...text.matchAll(AUDIT_COLUMN)].map(([, column = '']) => column)
  const given = columns[AUDIT_STATEMENT] ?? ''
  const isQuoted = given.startsWith('"')
  const statement = isQuoted ? given.slice(1).replace(/"$/, '').replaceAll('""', '"') : given
  const [masked] = maskEntry([{ text: statement, isStatement: true }]) ?? []
  if (masked === undefined) return undefined
  return columns
    .map((column, index) => {
      if (index === AUDIT_STATEMENT) return isQuoted ? `"${masked.replaceAll('"', '""')}"` : masked
      // The number of rows comes last.
      return index !== AUDIT_STATEMENT + 1 || NO_PARAMETERS.includes(column) ? column : MASK
    })
    .join(',')
}

function maskAuditEntry(parts: readonly LogText[]): string[] | undefined {
  const masked = parts.map((part) => (AUDIT.test(part.text) ? maskAudit(part.text) : maskEntry([part])?.[0]))
  return masked.every((each) => each === undefined) ? undefined : masked.map((each, i) => each ?? parts[i]!.text)
}

/** @returns the parts with masked secrets; undefined if there are none, as in most entries */
export function maskEntry(parts: readonly LogText[]): string[] | undefined {
  if (parts.some(({ text }) => AUDIT.test(text))) return maskAuditEntry(parts)
  const isAccess = parts.some(({ text }) => ACCESS.test(text))
  if (!isAccess && !parts.some(({ text }) => SENSITIVE.test(text))) {
    // If the entry does not contain the statement, the token may be a password.
    const isAlone = !parts.some(({ isStatement }) => isStatement)
    if (!isAlone || !parts.some(({ text }) => NEAR.test(text))) return undefined
    return parts.map(({ text }) => text.replace(NEAR, `$1${MASK}$3`))
  }
  const spans = parts.map(findConstantsEitherWay)
  const secrets = parts.flatMap(({ text }, index) => spans[index]!.map(([from, to]) => text.slice(from, to))).join('\0')
  return parts.map(({ text, isStatement }, index) => {
    const masked = maskUnquotedSecrets(replaceSpans(text, spans[index]!), isAccess && isStatement)
    return isStatement ? masked : maskQuotations(masked, secrets)
  })
}
