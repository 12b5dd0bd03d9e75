import { UserError } from '../../system/user-error.ts'

/** Whether `BOREALIS_WRITE_BACK` lets the kernel keep the page writes of writers. @throws UserError */
export function allowsWriteBack(text = process.env.BOREALIS_WRITE_BACK || 'on'): boolean {
  if (text !== 'on' && text !== 'off') throw new UserError(`BOREALIS_WRITE_BACK must be on or off, not ${text}`)
  return text === 'on'
}
