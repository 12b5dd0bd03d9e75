/** No user of a cluster bypasses row security, so the views and functions of a former superuser can see fewer rows. */
import { readSql } from '../../../../../system/files/sql-file.ts'
import type { Finding } from '../../../../interface/migration.ts'
import { identifier } from '../../../sql/quoting.ts'
import type { Session } from '../../connection/sessions.ts'
import { isReservedRole } from '../script/role-rules.ts'
import { findingAbout } from './findings.ts'

const remedy = 'CREATE POLICY name ON table TO owner USING (true), and limit restrictive policies to other roles'

/** A dump of one database does not tell which owners were superusers. */
export const UNCERTAIN_BYPASS: Finding = {
  is: 'note',
  text: 'if their owners were superusers or had BYPASSRLS, row security now hides rows from',
  remedy,
}

interface Restriction {
  readonly role: string
  readonly table: string
  readonly object: string | null
}

/** @param roles those that bypass row security on the old server, or may have done so */
export async function checkRowSecurity(
  { query, database }: Session,
  master: string,
  roles: { readonly bypassing: readonly string[]; readonly unknown: readonly string[] },
): Promise<readonly Finding[]> {
  const all = [...roles.bypassing, ...roles.unknown]
  const found = await query<Restriction>(readSql(import.meta.dirname, 'row-security.sql'), [all, master])
  const { certain = [], uncertain = [] } = Object.groupBy(found, ({ role }) =>
    roles.bypassing.includes(role) ? 'certain' : 'uncertain',
  )
  const objects = (list: readonly Restriction[]): string[] =>
    list.flatMap(({ role, table, object }) => (object === null ? [] : [`${object} of ${role} (${table})`]))
  return [
    ...findingAbout(objects(certain), {
      is: 'problem',
      text: 'no role bypasses row security in a cluster, so it would hide rows from',
      remedy,
    }),
    ...findingAbout(
      [...new Set(certain.filter(({ role }) => !isReservedRole(role)).map(({ role, table }) => `${role} (${table})`))],
      {
        is: 'note',
        text: 'row security will apply to the sessions and the dynamic SQL of',
        remedy,
      },
    ),
    ...findingAbout(objects(uncertain), UNCERTAIN_BYPASS),
  ].map((each) => ({ ...each, text: `in database ${identifier(database)}, ${each.text}` }))
}
