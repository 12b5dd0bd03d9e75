/** Decides where a command may run when reads and writes are split, as far as that needs no catalog. Pure. */
import { COMMAND, STATUS } from '../wire/messages.ts'
import { asksForCursor } from '../wire/statement-commands.ts'
import { type Request, soleAction } from './request.ts'
import type { SessionState } from './session-state.ts'
import { withoutStandIns } from './substitutions.ts'

/** `anywhere`: it reads no data. `reader`: one that has caught up. `ifRead`: the same, if this text is known to read. */
export type Destination = 'writer' | 'reader' | 'anywhere' | { readonly ifRead: string }

/** Whether the next transaction is declared read-only, and takes no row locks, as a serializable one does. */
function fitsReader(state: SessionState, isReadOnly?: boolean): boolean {
  const level = /ISOLATION LEVEL (\w+)/.exec(state.characteristics)?.[1] ?? state.setting('transaction_isolation')
  if (level === 'SERIALIZABLE') return false
  if (isReadOnly !== undefined) return isReadOnly
  const mode = /READ (ONLY|WRITE)/.exec(state.characteristics)?.[1]
  return mode === undefined ? /^(?:ON|1)$/.test(state.setting('transaction_read_only')) : mode === 'ONLY'
}

/** Returns the SQL that a command runs or prepares, also through `EXECUTE`. */
export function subjectOf(request: Request, state: SessionState): Pick<Request, 'text' | 'analysis'> {
  const action = soleAction(request.analysis)
  return request.statement ?? (action?.is === 'execute' ? state.named.get(action.name) : undefined) ?? request
}

export const startsForwarding = ({ analysis }: Request): boolean =>
  analysis.statements.some(({ action }) => action.is === 'set' && (action.consistency ?? 'off') !== 'off')

/** Whether a command outside of a transaction may begin one. */
export const mayBegin = (request: Request, state: SessionState): boolean =>
  (state.status & STATUS.autocommit) === 0 ||
  state.characteristics !== '' ||
  soleAction(subjectOf(request, state).analysis)?.is === 'begin'

/** Whether a command changes nothing if it fails, apart from what its stored programs do. */
export function isRetriable(request: Request, state: SessionState): boolean {
  const { type, isPartial } = request
  if (type === COMMAND.prepare || type === COMMAND.initDatabase || type === COMMAND.fieldList) return !isPartial
  if (isPartial || (type !== COMMAND.query && type !== COMMAND.execute)) return false
  const { analysis } = subjectOf(request, state)
  const { variables = [], setsInsertId } = analysis.statements[0]!
  return /^(?:select|other|use|role)$/.test(soleAction(analysis)?.is ?? '') && variables.length === 0 && !setsInsertId
}

/** The session must be outside of a transaction, and not pinned. */
export function destinationOf(request: Request, state: SessionState): Destination {
  const { type, packet } = request
  // Long data and cursors pin the session, which must be able to write meanwhile.
  if (type === COMMAND.sendLongData || (type === COMMAND.execute && asksForCursor(packet))) return 'writer'
  if (type === COMMAND.fieldList || type === COMMAND.initDatabase) return 'reader'
  if (type !== COMMAND.query && request.statement === undefined) return 'anywhere'
  const { text, analysis } = subjectOf(request, state)
  if (text === undefined || analysis.statements.some(({ pin, locks }) => pin !== undefined || locks?.length))
    return 'writer'
  if (analysis.statements.every(({ action }) => action.is === 'set' && action.isLocal)) return 'anywhere'
  const action = soleAction(analysis)
  switch (action?.is) {
    case 'end':
      // With `CHAIN`, it begins a transaction.
      return state.setting('completion_type') === 'CHAIN' ? 'writer' : 'anywhere'
    case 'kill':
    case 'warnings':
    case 'diagnostics':
    case 'deallocate':
      return 'anywhere'
    case 'use':
    case 'role':
      return 'reader'
    case 'begin':
      return fitsReader(state, action.isReadOnly) ? 'reader' : 'writer'
    case 'select':
    case 'other': {
      // The statement may begin a transaction, whose snapshot has to be where its writes will be.
      if (state.quotingOf(text) === undefined || (mayBegin(request, state) && !fitsReader(state))) return 'writer'
      if (analysis.rewritten === undefined) return { ifRead: text }
      return { ifRead: withoutStandIns(analysis.rewritten) }
    }
    default:
      return 'writer'
  }
}

/** Whether a command of a session that is pinned to a reader could lose a write. A pin can outlast its read-only transaction. */
export function mustBeKnownRead({ type, text, analysis }: Request, state: SessionState): boolean {
  if (state.status & STATUS.inReadOnlyTransaction || (type !== COMMAND.query && type !== COMMAND.execute)) return false
  const action = soleAction(analysis)?.is
  const usesPin = action === 'unlock' || action === 'dropTables' || /^\s*(?:handler|unlock)\b[^;]*;?$/i.test(text ?? '')
  return !usesPin
}
