/**
 * Statements about accounts that Aurora refuses and MySQL cannot. This gives users an error instead of a success that the supervisor
 * undoes (`../../accounts/service-accounts.ts`); nothing depends on it for security. Pure.
 */
import { LOAD_ROLE, MASTER_ROLE, PRIVILEGE_CHECKS_USER, RESERVED_PREFIX, SELECT_ROLE } from '../../sql/user-names.ts'
import { DEFAULT_QUOTING, type Token, tokensOf } from '../../wire/lexer.ts'
import { TokenReader } from '../../wire/token-reader.ts'
import { splitStatements } from './statement-edits.ts'

/** MySQL protects the other accounts of the service. */
const UNPROTECTED = [MASTER_ROLE, LOAD_ROLE, SELECT_ROLE, PRIVILEGE_CHECKS_USER].map((name) => name.toLowerCase())

/** Returns the user's name in lower case, without the host. */
const userOf = ({ kind, source }: Token): string =>
  (kind === 'word' ? source.replace(/@.*/s, '') : source.slice(1, -1)).toLowerCase()

/** @param separator a word that precedes each wanted name; default: they are first in the list, or after a comma */
function listedUsers(list: readonly Token[], separator?: string): readonly string[] {
  // `DEFAULT ROLE a, b` is another list.
  const end = list.findIndex(({ source }) => source === 'DEFAULT')
  return list
    .slice(0, end < 0 ? undefined : end)
    .filter((_, i) => (list[i - 1]?.source ?? ',') === (separator ?? ','))
    .map(userOf)
}

function problemOf(statement: readonly Token[]): string | undefined {
  const reader = new TokenReader(statement)
  const verb = reader.takeOne('CREATE', 'DROP', 'RENAME', 'ALTER', 'REVOKE')
  if (verb === 'REVOKE') reader.at = statement.findLastIndex(({ source }) => source === 'FROM') + 1
  else if (verb === undefined || reader.takeOne('USER', 'ROLE') === undefined) return undefined
  if (!reader.take('IF', 'EXISTS')) reader.take('IF', 'NOT', 'EXISTS')
  const list = statement.slice(reader.at)
  const created = verb === 'CREATE' ? listedUsers(list) : verb === 'RENAME' ? listedUsers(list, 'TO') : []
  if (created.some((name) => name.startsWith(RESERVED_PREFIX)))
    return `names that begin with ${RESERVED_PREFIX} are reserved for the service`
  const changed = verb === 'CREATE' ? undefined : listedUsers(list).find((name) => UNPROTECTED.includes(name))
  return changed === undefined ? undefined : `${changed} belongs to the service`
}

/** @returns why the statements are refused; undefined when the server decides */
export function accountStatementProblem(text: string, quoting = DEFAULT_QUOTING): string | undefined {
  if (!/\b(?:rds|aws_)/i.test(text)) return undefined
  return splitStatements([...tokensOf(text, quoting)])
    .map(problemOf)
    .find((problem) => problem !== undefined)
}
