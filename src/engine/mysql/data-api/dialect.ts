/** MySQL's comments, quotes and placeholders, without the mode `NO_BACKSLASH_ESCAPES`. */
import type { Dialect } from '../../statements/named-parameters.ts'
import { DEFAULT_QUOTING, lex } from '../wire/lexer.ts'

const STORED_PROGRAMS = ['procedure', 'function', 'trigger', 'event']

export const MYSQL_DIALECT: Dialect = {
  lex: (sql) => lex(sql, DEFAULT_QUOTING),
  hasBody: (words) =>
    ['create', 'alter'].includes(words[0] ?? '') && STORED_PROGRAMS.some((word) => words.includes(word)),
  placeholder: () => '?',
  isNumbered: false,
}
