/** Writes SQL that users run themselves, so values cannot be parameters. */

/** The table in which a restored cluster keeps such SQL for the commits that it could not replay. */
export const UNAPPLIED_TABLE = 'dsql_commit.unapplied'

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`

/** Returns a constant whose meaning does not depend on `standard_conforming_strings`. */
export function quoteLiteral(value: string | null): string {
  if (value === null) return 'NULL'
  return `${value.includes('\\') ? 'E' : ''}'${value.replace(/['\\]/g, '$&$&')}'`
}

/** Returns a statement that applies the settings `names` until the end of the transaction. */
export function setLocally(settings: Readonly<Record<string, string>>, names: readonly string[]): string {
  const calls = Object.entries(settings)
    .filter(([name]) => names.includes(name))
    .map(([name, value]) => `set_config(${quoteLiteral(name)}, ${quoteLiteral(value)}, true)`)
  return `SELECT ${calls.join(', ')}`
}
