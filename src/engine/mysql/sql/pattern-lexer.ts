import type { Lexer, SqlToken } from '../../interface/sql-token.ts'

type Rule = readonly [kind: SqlToken['kind'], pattern: RegExp, isUnterminated?: boolean]

/** Makes a lexer of sticky patterns, which are tried in order. Any other character is a symbol. */
export const patternLexer = (...rules: readonly Rule[]): Lexer =>
  function* (sql) {
    for (let start = 0, end = 0; start < sql.length; start = end) {
      const matches = ([, pattern]: Rule): boolean => {
        pattern.lastIndex = start
        return pattern.test(sql)
      }
      const [kind = 'symbol', pattern, isUnterminated = false] = rules.find(matches) ?? []
      end = pattern?.lastIndex ?? start + 1
      yield { kind, start, end, source: sql.slice(start, end), isUnterminated }
    }
  }
