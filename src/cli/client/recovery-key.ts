/** The recovery key for commands that read the backups of any region. */
import { readFileSync } from 'node:fs'
import type { Home } from '../../host/home/home.ts'
import { decodeUserText } from '../../system/text/user-text.ts'
import { UserError } from '../../system/user-error.ts'
import { parsePath } from '../input/typed-values.ts'
import { readRecords } from './control-database.ts'

/** @param file the option `--key-file` @throws UserError */
export async function readRecoveryKey(home: Home, file: string | undefined): Promise<string> {
  if (file !== undefined) return decodeUserText(readFileSync(parsePath(file))).trim()
  const { BOREALIS_RECOVERY_KEY: given } = process.env
  if (given !== undefined && given !== '') return given.trim()
  const own = await readRecords(home, 'recoveryKey')
  if (own === undefined)
    throw new UserError('the recovery key is missing: set BOREALIS_RECOVERY_KEY, or use --key-file FILE')
  return own
}
