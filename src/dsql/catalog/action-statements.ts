/** The statements with which a client repeats an action that a restored cluster has not applied. */
import { identifier, literal } from '../../engine/postgres/sql/quoting.ts'
import { setLocally } from '../interface/sql-text.ts'
import type { CatalogAction, SessionState } from './actions.ts'

/** The settings that change what DDL means, as far as a client may `SET` them. */
const SETTINGS = ['search_path', 'TimeZone', 'DateStyle', 'IntervalStyle', 'extra_float_digits']

const GAP = String.raw`(?:\s|--.*|/\*[^]*?\*/)*`
/** The text of an action lacks the word `ASYNC`, which belongs behind this. */
const CREATE_INDEX = new RegExp(`^${GAP}CREATE${GAP}(?:UNIQUE${GAP})?INDEX`, 'i')

/** The line break ends a comment at the end of the statement. */
const inSession = ({ role, settings }: SessionState, sql: string): string[] => [
  `SET LOCAL ROLE ${identifier(role)}`,
  setLocally(settings, SETTINGS),
  sql.includes('--') ? `${sql}\n` : sql,
]

/** Advances a sequence as the action does: by `count` values, at least by its cache, and not beyond its bounds. */
const takeValues = (sequence: string, count: number): string =>
  `SELECT setval(seqrelid, greatest(seqmin, least(seqmax,
    nextval(seqrelid) + (greatest(${count}, seqcache) - 1) * seqincrement::numeric))::bigint)
  FROM pg_sequence WHERE seqrelid = to_regclass(${literal(sequence)})`

export function actionStatements(action: CatalogAction): readonly string[] {
  switch (action.kind) {
    case 'ddl':
      return inSession(action.session, action.sql)
    case 'create-index':
      return inSession(action.session, action.sql.replace(CREATE_INDEX, '$& ASYNC'))
    case 'validate-constraint': {
      const { session, relation, constraint } = action
      return inSession(session, `ALTER TABLE ASYNC ${relation} VALIDATE CONSTRAINT ${identifier(constraint)}`)
    }
    case 'map-role': {
      const [role, arn] = [identifier(action.role), literal(action.arn)]
      return inSession(action.session, `AWS IAM ${action.isGrant ? `GRANT ${role} TO` : `REVOKE ${role} FROM`} ${arn}`)
    }
    case 'take-values':
      return [takeValues(action.sequence, action.count)]
    case 'set-value':
      return [`SELECT setval(${literal(action.sequence)}, ${literal(action.value)}, ${action.isCalled})`]
    // Processors run the submitted jobs by themselves.
    case 'run-job':
      return []
  }
}
