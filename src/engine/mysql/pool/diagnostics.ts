/** Shows the warnings of a statement whose connection has run something else since. No I/O. */

import { hexLiteral } from '../sql/quoting.ts'
import { encodeResult, errorIn } from '../wire/messages.ts'
import { clientError } from './client-errors.ts'
import { type Diagnostics, type SessionState, variableTarget } from './session-state.ts'
import type { Action, ConditionRead } from './statement-effects.ts'

/** The limit of `MESSAGE_TEXT`. */
const MESSAGE_LENGTH_MAX = 128

/** Returns the level, the code and the message of each condition. */
const conditionsOf = ({ shown }: Diagnostics): (string | null)[][] => shown?.rows() ?? []

export const conditionCount = (diagnostics: Diagnostics): number => conditionsOf(diagnostics).length
export const warningCount = (diagnostics: Diagnostics): number =>
  Math.max(diagnostics.warnings, conditionsOf(diagnostics).length)
export const errorCount = (diagnostics: Diagnostics): number =>
  conditionsOf(diagnostics).filter(([level]) => level === 'Error').length

/** Returns the payloads of the result of `SHOW WARNINGS` or `SHOW ERRORS`, from the saved one. */
export function showWarnings(
  { diagnostics, status }: SessionState,
  { isErrorsOnly, offset, count }: Extract<Action, { is: 'warnings' }>,
  capabilities: number,
): readonly Buffer[] {
  const shown = diagnostics.shown!
  const conditions = conditionsOf(diagnostics)
  const rows = shown.payloads('row').filter((_, i) => !isErrorsOnly || conditions[i]![0] === 'Error')
  return encodeResult(shown.payloads('column'), rows.slice(offset, offset + count), status, capabilities)
}

/**
 * Returns a statement that raises one condition again, for `GET DIAGNOSTICS`. No statement can raise several.
 * @throws ClientError if the pool lacks an item that is asked for
 */
export function raiseAgain({ diagnostics, values }: SessionState, read: ConditionRead | undefined): string {
  const number =
    read?.variable === undefined ? (read?.number ?? 1) : Number(values.get(variableTarget(read.variable))?.text)
  const [level, code, message] = conditionsOf(diagnostics)[number - 1] ?? []
  if (level === undefined) return 'DO 0'
  const { error, sqlStates } = diagnostics
  const isError = error !== undefined && errorIn(error)?.number === Number(code)
  const saved = isError ? /^.{3}#(\w{5})/s.exec(error.toString('latin1'))?.[1] : sqlStates?.[number - 1]
  const whole = Buffer.from(message ?? '', 'latin1').toString()
  const kept = ['MYSQL_ERRNO', saved && 'RETURNED_SQLSTATE', whole.length <= MESSAGE_LENGTH_MAX && 'MESSAGE_TEXT']
  const lacking = read?.items.find((item) => !kept.includes(item))
  if (lacking !== undefined)
    throw clientError(
      'Unsupported',
      `The proxy has not kept the ${lacking.slice(0, 20)} of this condition: send GET DIAGNOSTICS in the same command as its statement`,
    )
  const state = ((read !== undefined || isError) && saved) || '01000'
  const text = Buffer.from(whole.slice(0, MESSAGE_LENGTH_MAX)).toString('latin1')
  return `SIGNAL SQLSTATE '${state}' SET MYSQL_ERRNO = ${Number(code)}, MESSAGE_TEXT = _utf8mb4 ${hexLiteral(text)}`
}
