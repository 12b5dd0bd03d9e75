/** Reads the master user's password from the control plane's database. */
import type { Home } from '../../host/home/home.ts'
import { UserError } from '../../system/user-error.ts'
import { readRecords } from './control-database.ts'

/** @throws UserError when there is no such cluster */
export async function readMasterPassword(home: Home, name: string): Promise<string> {
  const password = await readRecords(home, 'masterPassword', name)
  if (password == null) throw new UserError(`there is no cluster ${name} in ${home.root}: see borealis cluster list`)
  return password
}
