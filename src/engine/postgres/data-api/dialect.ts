/** PostgreSQL's statements and placeholders, with `standard_conforming_strings` on. */
import type { Dialect } from '../../statements/named-parameters.ts'
import { lex } from '../wire/lexer.ts'

export const POSTGRES_DIALECT: Dialect = {
  lex: (sql) => lex(sql, 'standard'),
  hasBody: (words) => words[0] === 'create' && words.includes('atomic'),
  placeholder: (number) => `$${number}`,
  isNumbered: true,
}
