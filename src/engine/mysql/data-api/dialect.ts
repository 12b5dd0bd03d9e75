/** MySQL's comments, quotes and placeholders, without the mode `NO_BACKSLASH_ESCAPES`. */
import type { Dialect } from '../../statements/named-parameters.ts'
import { DEFAULT_QUOTING, lex } from '../wire/lexer.ts'

const STORED_PROGRAMS = ['procedure', 'function', 'trigger', 'event']

export const MYSQL_DIALECT: Dialect = {
  // Only the server knows whether it runs a versioned comment, which may contain any text.
  lex: (sql) => lex(sql, { ...DEFAULT_QUOTING, skipsExecutableComments: true }),
  hasBody: (words) =>
    ['create', 'alter'].includes(words[0] ?? '') && STORED_PROGRAMS.some((word) => words.includes(word)),
  placeholder: () => '?',
  isNumbered: false,
}
