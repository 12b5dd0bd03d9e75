/** The payloads of errors for statements that only Aurora has. */
import { errorPayload } from '../wire/messages.ts'

/** ER_PARSE_ERROR */
export const syntaxError = (problem: string): Buffer =>
  errorPayload(1064, '42000', `You have an error in your SQL syntax for Aurora: ${problem}`)

/** ER_SPECIFIC_ACCESS_DENIED_ERROR */
export const refusal = (reason: string): Buffer => errorPayload(1227, '42000', `Access denied; ${reason}`)

export const accessDenied = (needed: string): Buffer => refusal(`you need ${needed} for this operation`)
