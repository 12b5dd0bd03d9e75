/**
 * `CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`, also in `ALTER USER`. The server does not have the plugin, so such
 * accounts get an authentication of its own. Pure.
 */
import { DEFAULT_QUOTING, type Token, tokensOf } from '../../wire/lexer.ts'

const PLUGIN = 'awsauthenticationplugin'

const isPlugin = ({ kind, source }: Token): boolean =>
  (kind === 'symbol' ? source : source.replace(/^(['"`])(.*)\1$/s, '$2')).toLowerCase() === PLUGIN

/** @returns the statement with another authentication; undefined for other statements */
export function parseTokenStatement(
  statement: string,
  quoting = DEFAULT_QUOTING,
): ((authentication: string) => string) | undefined {
  if (!/awsauthenticationplugin/i.test(statement)) return
  const [verb, object] = tokensOf(statement)
  if ((verb?.source !== 'CREATE' && verb?.source !== 'ALTER') || object?.source !== 'USER') return
  const tokens = [...tokensOf(statement, quoting)]
  const parts = tokens.flatMap((token, i) => {
    const [identified, method] = [tokens[i - 2], tokens[i - 1]]
    if (!isPlugin(token) || identified?.source !== 'IDENTIFIED' || method?.source !== 'WITH') return []
    const isNamed = ['AS', 'BY'].includes(tokens[i + 1]?.source ?? '') && tokens[i + 2]?.kind === 'text'
    return [{ start: identified.start, end: isNamed ? tokens[i + 2]!.end : token.end }]
  })
  if (parts.length === 0) return
  return (authentication) => {
    let at = 0
    const changed = parts.map(({ start, end }) => {
      const text = statement.slice(at, start) + authentication
      at = end
      return text
    })
    return changed.join('') + statement.slice(at)
  }
}
