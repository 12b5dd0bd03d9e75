/** Reads the master user's password from the control plane's database, also while the region is not running. */
import { existsSync } from 'node:fs'
import type { Home } from '../host/home/home.ts'
import { UserError } from '../system/user-error.ts'
import { openControlDatabase } from './control-database.ts'

/** @throws UserError when there is no such cluster */
export async function readMasterPassword(home: Home, name: string): Promise<string> {
  const store = existsSync(home.control) ? await openControlDatabase(home) : undefined
  try {
    const password = store?.cluster(name)?.masterPassword
    if (password === undefined)
      throw new UserError(`there is no cluster ${name} in ${home.root}: see borealis cluster list`)
    return password
  } finally {
    store?.close()
  }
}
