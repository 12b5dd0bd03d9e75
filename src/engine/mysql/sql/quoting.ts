/** Quoting for MySQL's SQL. Pure. */
import type { Quoting } from '../wire/lexer.ts'

export const identifier = (name: string): string => `\`${name.replaceAll('`', '``')}\``

/** Quotes a string for a session without `NO_BACKSLASH_ESCAPES`, such as all of our own. */
export const literal = (text: string): string =>
  `'${text.replaceAll('\\', '\\\\').replaceAll("'", "''").replaceAll('\0', '\\0')}'`

/** Quotes a string for a session whose `sql_mode` a user has set. */
export const literalFor = ({ hasBackslashEscapes }: Quoting, text: string): string =>
  hasBackslashEscapes ? literal(text) : `'${text.replaceAll("'", "''")}'`

/** Quotes bytes (`latin1`) for any `sql_mode` and client character set. */
export const hexLiteral = (bytes: string): string => `X'${Buffer.from(bytes, 'latin1').toString('hex')}'`
