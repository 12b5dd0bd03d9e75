/** MySQL's comments, quotes and placeholders, without the mode `NO_BACKSLASH_ESCAPES`. */
import type { Dialect } from '../../statements/named-parameters.ts'
import { patternLexer } from '../sql/pattern-lexer.ts'

const COMMENT = /#[^\n]*|--(?=\s|$)[^\n]*|\/\*.*?(?:\*\/|$)/sy
const STORED_PROGRAMS = ['procedure', 'function', 'trigger', 'event']

export const MYSQL_DIALECT: Dialect = {
  lex: patternLexer(
    ['space', /\s+/y],
    ['comment', COMMENT],
    ['text', /'(?:[^'\\]|\\.)*'?|"(?:[^"\\]|\\.)*"?|`[^`]*`?/sy],
    ['word', /[\p{L}\p{N}_][\p{L}\p{N}_$]*/uy],
    ['parameter', /\?/y],
  ),
  hasBody: (words) =>
    ['create', 'alter'].includes(words[0] ?? '') && STORED_PROGRAMS.some((word) => words.includes(word)),
  placeholder: () => '?',
  isNumbered: false,
}
