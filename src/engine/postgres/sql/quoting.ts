/** Quoting for PostgreSQL's SQL. Pure. */

export const identifier = (name: string): string => `"${name.replaceAll('"', '""')}"`

/** The result does not depend on `standard_conforming_strings`. */
export function literal(text: string | null): string {
  if (text === null) return 'NULL'
  return `${text.includes('\\') ? 'E' : ''}'${text.replace(/['\\]/g, '$&$&')}'`
}

export interface QualifiedName {
  readonly schema: string
  readonly name: string
}

export const qualified = ({ schema, name }: QualifiedName): string => `${identifier(schema)}.${identifier(name)}`
