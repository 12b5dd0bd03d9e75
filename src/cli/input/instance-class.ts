import { instanceClass } from '../../instance/resources/instance-classes.ts'
import { UsageError } from '../../system/user-error.ts'

/** @param text such as `db.r6g.large` or `r6g.large` @throws UsageError */
export function parseInstanceClass(text: string): string {
  const typed = text.trim().toLowerCase()
  const name = typed.startsWith('db.') ? typed : `db.${typed}`
  if (instanceClass(name) === undefined)
    throw new UsageError(`--class ${text}: unknown instance class, use one such as db.t4g.medium or db.r6g.large`)
  return name
}
