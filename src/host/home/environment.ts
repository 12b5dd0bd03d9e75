/** Environment variables as a `.env` file with Windows line endings sets them. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { UserError } from '../../system/user-error.ts'
import { homeAt } from './home.ts'

const hasRegion = (path: string): boolean => existsSync(homeAt(resolve(path)).region)

/** Earlier releases created homes whose names end with the carriage return. Their data must stay reachable. */
function keepsCarriageReturn(given: string, clean: string): boolean {
  if (!hasRegion(given)) return false
  if (!hasRegion(clean)) return true
  const both = `${JSON.stringify(given)} and ${JSON.stringify(clean)} are both homes`
  throw new UserError(`BOREALIS_HOME ends with a carriage return, and ${both}: correct the variable, or remove one`)
}

/** Removes trailing carriage returns from the variables of Borealis and AWS. Call it before any is read. @throws UserError */
export function trimCarriageReturns(env: NodeJS.ProcessEnv): void {
  for (const [name, given = ''] of Object.entries(env)) {
    if (!/^(?:BOREALIS|AWS)_/.test(name) || !given.endsWith('\r')) continue
    const clean = given.replace(/\r+$/, '')
    if (name !== 'BOREALIS_HOME' || !keepsCarriageReturn(given, clean)) env[name] = clean
  }
}
