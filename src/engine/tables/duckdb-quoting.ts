/** Quoting for DuckDB's SQL, in which a backslash is an ordinary character. Pure. */

export const identifier = (name: string): string => `"${name.replaceAll('"', '""')}"`

export const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`
