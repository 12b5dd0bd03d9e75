/** Finds the syntax that DSQL adds to PostgreSQL's by its tokens, and replaces it by spaces, so that positions stay the same. */
import { parseSync, type ScanToken, scanSync } from 'libpg-query'
import { sqlError } from './errors.ts'
import type { Definition } from './statement.ts'
import { bodyOf, textOf } from './syntax-tree.ts'

export interface RoleMapping {
  /** Offsets in bytes. */
  readonly start: number
  readonly end: number
  readonly definition: Definition
}

export interface AwsSyntax {
  /** The text that PostgreSQL's parser can read. */
  readonly bytes: Buffer
  /** The offsets of statements that had the word `ASYNC`. */
  readonly asyncStarts: ReadonlySet<number>
  readonly mappings: readonly RoleMapping[]
}

function tokensByStatement(text: string): ScanToken[][] {
  const statements: ScanToken[][] = [[]]
  for (const token of scanSync(text).tokens) {
    if (token.text === ';') statements.push([])
    else if (!token.tokenName.endsWith('_COMMENT')) statements.at(-1)!.push(token)
  }
  return statements
}

/** Returns the first tokens in capitals. Quoted names keep their quotes, so they match no keyword. */
const wordsOf = (tokens: readonly ScanToken[]): string[] => tokens.slice(0, 16).map(({ text }) => text.toUpperCase())

function asyncToken(tokens: readonly ScanToken[]): ScanToken | undefined {
  const words = wordsOf(tokens)
  const at = words.indexOf('ASYNC')
  const before = words.slice(0, Math.max(at, 0)).join(' ')
  if (before === 'CREATE INDEX' || before === 'CREATE UNIQUE INDEX') return tokens[at]
  // A table may be called `async`. A name must follow the keyword.
  const isValidation = words.some((word, i) => i > at + 1 && word === 'VALIDATE' && words[i + 1] === 'CONSTRAINT')
  return before === 'ALTER TABLE' && isValidation && words[at + 1] !== '.' ? tokens[at] : undefined
}

/** Reads `AWS IAM GRANT role TO 'arn'` or `AWS IAM REVOKE role FROM 'arn'`. */
function roleMapping(tokens: readonly ScanToken[]): Definition {
  const [, , verb, , preposition] = wordsOf(tokens)
  const [, , , role, , arn] = tokens
  const isValid = [
    true,
    true,
    verb === 'GRANT' || verb === 'REVOKE',
    role !== undefined && (role.tokenName === 'IDENT' || /^(?:UNRESERVED|COL_NAME)/.test(role.keywordName)),
    preposition === (verb === 'GRANT' ? 'TO' : 'FROM'),
    arn?.tokenName === 'SCONST',
    tokens.length === 6,
  ]
  if (role === undefined || arn === undefined || isValid.includes(false)) {
    const wrong = tokens[isValid.indexOf(false)]
    const place = wrong === undefined ? 'at end of input' : `at or near "${wrong.text}"`
    throw sqlError('42601', `syntax error ${place}`)
  }
  // PostgreSQL's parser decodes the name and the string.
  const comment = bodyOf(parseSync(`COMMENT ON ROLE ${role.text} IS ${arn.text}`).stmts?.[0]?.stmt, 'CommentStmt')
  const action = verb === 'GRANT' ? 'grant' : 'revoke'
  return { kind: 'role-mapping', action, role: textOf(comment?.object) ?? '', arn: comment?.comment ?? '' }
}

/** @throws SqlStateError, or an error of the scanner */
export function extractAwsSyntax(text: string): AwsSyntax {
  const found = { bytes: Buffer.from(text), asyncStarts: new Set<number>(), mappings: [] as RoleMapping[] }
  if (!/\b(?:async|iam)\b/i.test(text)) return found
  for (const tokens of tokensByStatement(text)) {
    const [first, second] = wordsOf(tokens)
    const start = tokens[0]?.start ?? 0
    const keyword = asyncToken(tokens)
    if (keyword !== undefined) {
      found.asyncStarts.add(start)
      found.bytes.fill(' ', keyword.start, keyword.end)
    } else if (first === 'AWS' && second === 'IAM') {
      const { end } = tokens.at(-1)!
      found.mappings.push({ start, end, definition: roleMapping(tokens) })
      found.bytes.fill(' ', start, end)
    }
  }
  return found
}
