/**
 * The request for executions of statements with their values, on the control socket of an instance. Unlike a command, it has an
 * answer, which only the client that asks receives: reports reach the control plane, and must not contain data.
 */
import type { Execution, WantedStatement } from '../../engine/interface/database-advisor.ts'
import { fields, integer, list, text } from '../../system/text/json-fields.ts'

export interface CaptureRequest {
  readonly capture: readonly WantedStatement[]
}

export interface CaptureAnswer {
  /** Executions in the order of the request; null: the statement has not run meanwhile. */
  readonly executions: readonly (Execution | null)[]
}

export const isCaptureRequest = (raw: unknown): boolean => typeof raw === 'object' && raw !== null && 'capture' in raw

function wantedField(raw: unknown, path: string): WantedStatement {
  const given = fields(raw, path, ['text', 'user', 'database', 'runningMs'])
  return {
    text: text(given.text, `${path}.text`),
    user: text(given.user, `${path}.user`),
    database: text(given.database, `${path}.database`),
    runningMs: integer(given.runningMs, `${path}.runningMs`),
  }
}

/** @throws SystemError `InvalidField` */
export const parseCaptureRequest = (raw: unknown): CaptureRequest => ({
  capture: list(fields(raw, 'request', ['capture']).capture, 'request.capture', wantedField),
})
