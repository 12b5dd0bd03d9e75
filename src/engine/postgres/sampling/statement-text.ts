/** Normalised statements of PostgreSQL. */
import { type RawStatement, STATEMENT_CHARS_MAX } from '../../interface/session-sampling.ts'
import { type Dialect, normalizeStatement, parametersOf } from '../../sampling/normalized-statement.ts'
import { maskEntry } from '../logs/log-masking.ts'
import { lex } from '../wire/lexer.ts'

const DIALECT: Dialect = {
  lexers: { usual: (sql) => lex(sql, 'standard'), other: (sql) => lex(sql, 'backslash') },
  placeholder: (number) => `$${number}`,
}

const masked = (text: string): string | undefined => maskEntry([{ text, isStatement: true }])?.[0]

/** The masking of the log also covers secrets without quotes. */
export function normalize(statement: RawStatement): string {
  const text = normalizeStatement(statement, DIALECT)
  return masked(text) ?? text
}

export const mentionsSecret = (text: string): boolean => masked(text) !== undefined

/** Whether this many values are enough for the parameters of a statement. */
export const hasParameterValues = (text: string, count: number): boolean =>
  parametersOf(text, DIALECT).every((parameter) => Number(parameter.slice(1)) <= count)

export const isRepeatable = ({ text, isTruncated }: RawStatement): boolean =>
  !isTruncated && text.length <= STATEMENT_CHARS_MAX && !mentionsSecret(text) && hasParameterValues(text, 0)
