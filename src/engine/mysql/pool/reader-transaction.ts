/** Decides what a read-only transaction on a reader can run, and whether it can still move to the writer. Pure. */
import type { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { COMMITS, DEPENDS_ON_LOCKS, EFFECT, UNKNOWN_EFFECTS } from '../stored-programs/program-effects.ts'
import { codeOf, isKeyOf } from '../stored-programs/references.ts'
import { COMMAND, HEADER_BYTES } from '../wire/messages.ts'
import { referencesOf } from './program-uses.ts'
import { type Request, soleAction } from './request.ts'
import type { SessionState } from './session-state.ts'
import type { Statement } from './statement-effects.ts'

type Subject = Pick<Request, 'text' | 'analysis'>

function flagsOfStatement({ action, pin }: Statement, isLast: boolean): number {
  const ends = action.is === 'end' || (action.is === 'set' && action.settings.includes('autocommit'))
  if ((ends && !isLast) || (action.is === 'begin' && action.isReadOnly === false)) return EFFECT.needsWriter
  // The names in the later statements would be looked up in the wrong schema, or in the wrong text.
  if ((action.is === 'use' || action.is === 'prepare') && !isLast) return EFFECT.needsWriter
  return pin !== undefined || action.is === 'openHandler' ? EFFECT.pins : 0
}

function flagsOf(
  { text, analysis: { statements } }: Subject,
  schema: string | null,
  state: SessionState,
  catalog: ProgramCatalog,
): number {
  if (text === undefined) return UNKNOWN_EFFECTS.flags
  const quoting = state.quotingOf(text)
  const has = (pattern: RegExp): boolean => pattern.test(text) && pattern.test(codeOf(text, quoting))
  let flags = statements.reduce((all, each, i) => all | flagsOfStatement(each, i + 1 === statements.length), 0)
  const code = text.includes(';') ? codeOf(text, quoting).trimEnd() : ''
  const beforeLast = code.slice(0, code.lastIndexOf(';', code.length - 2) + 1)
  if (has(DEPENDS_ON_LOCKS) || statements.some(({ locks }) => locks?.length) || COMMITS.test(beforeLast))
    flags |= EFFECT.needsWriter
  if (!catalog.mayHave(text, ~0) && !/call/i.test(text)) return flags
  const keys = referencesOf({ sql: text, schema, quoting })
  const callsUnknown = keys.values().some((key) => isKeyOf('procedure', key) && !catalog.has(key))
  return (
    flags |
    catalog.effectsOf(keys).flags |
    (callsUnknown && statements.some(({ action }) => action.is === 'call') ? EFFECT.needsWriter : 0)
  )
}

/** Returns the `EFFECT` flags of a command, with those of the prepared statements and stored programs that it runs. */
export function effectsOnReader(request: Request, state: SessionState, catalog: ProgramCatalog): number {
  const { type, statement, analysis, isPartial, packet } = request
  if (type !== COMMAND.query && type !== COMMAND.execute) return 0
  const isStreamed = isPartial && type === COMMAND.query
  const subject = isStreamed ? { analysis, text: packet.toString('latin1', HEADER_BYTES) } : request
  let flags = flagsOf(subject, (statement?.context ?? state).schema, state, catalog)
  if (isStreamed) flags |= catalog.effectsOfAny(false).flags
  for (const { action } of analysis.statements) {
    const named = action.is === 'execute' ? state.named.get(action.name) : undefined
    if (named !== undefined) flags |= flagsOf(named, named.context.schema, state, catalog)
  }
  return flags
}

/**
 * Returns whether the transaction has neither a snapshot nor a savepoint after a command, so that it can begin again elsewhere.
 * @param wasEmpty the result for the previous command
 */
export function isEmptyAfter({ type, text = '', analysis }: Request, wasEmpty: boolean): boolean {
  const action = soleAction(analysis)
  if (action?.is === 'begin') return !/snapshot/i.test(text)
  const onlySets = action?.is === 'set' && action.isLocal && !/transaction|autocommit/i.test(text)
  return wasEmpty && (onlySets || action?.is === 'use' || type === COMMAND.prepare || type === COMMAND.ping)
}
