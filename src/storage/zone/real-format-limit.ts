/** Lets an operator keep the record format that older versions read. */
import { FIRST_RECORD_FORMAT, RECORD_FORMAT } from '../../protocol/record.ts'
import { UserError } from '../../system/user-error.ts'

/** Reads `BOREALIS_RECORD_FORMAT`. @throws UserError */
export function recordFormatMax(text = process.env.BOREALIS_RECORD_FORMAT): number {
  if (!text) return RECORD_FORMAT
  if (/^\d$/.test(text) && Number(text) >= FIRST_RECORD_FORMAT && Number(text) <= RECORD_FORMAT) return Number(text)
  throw new UserError(`BOREALIS_RECORD_FORMAT must be ${FIRST_RECORD_FORMAT} or ${RECORD_FORMAT}, not ${text}`)
}
