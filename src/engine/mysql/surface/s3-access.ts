/**
 * Access to Aurora's statements for S3 (`../proxy`), for members of the roles of Aurora MySQL 3. Each role may call a function
 * that does nothing, by which the proxy recognises it, and has the privilege FILE, with which the server uses the files of the
 * proxy. `secure_file_priv` limits it to the folder of these files.
 */

import { identifier, literal } from '../sql/quoting.ts'
import type { Query } from '../sql/session.ts'
import { LOAD_ROLE, SELECT_ROLE } from '../sql/user-names.ts'
import type { Routine } from './service-procedures.ts'

const ROLES = [LOAD_ROLE, SELECT_ROLE]

export const accessFunction = (role: string): string => role.toLowerCase()

export const S3_FUNCTIONS: readonly Routine[] = ROLES.map((role) => ({
  kind: 'FUNCTION',
  name: accessFunction(role),
  parameters: '',
  returns: 'INT',
  body: 'RETURN 1',
  users: role,
}))

export const S3_TABLES: readonly string[] = [
  `CREATE TABLE IF NOT EXISTS mysql.aurora_s3_load_history (
    load_prefix VARCHAR(1100) NOT NULL, file_name VARCHAR(1100) NOT NULL, version_number VARCHAR(1024),
    bytes_loaded BIGINT UNSIGNED NOT NULL, load_timestamp TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP)`,
]

/** Grants or revokes the roles' access to files, which they only need with a proxy. */
export async function setFileAccess(query: Query, isNeeded: boolean): Promise<void> {
  const found = await query(
    `SELECT user, file_priv FROM mysql.user WHERE host = '%' AND user IN (${ROLES.map(literal).join(', ')})`,
  )
  for (const { user, file_priv: file } of found)
    if ((file === 'Y') !== isNeeded)
      await query(`${isNeeded ? 'GRANT FILE ON *.* TO' : 'REVOKE FILE ON *.* FROM'} ${identifier(user ?? '')}`)
}
