/** A row in PostgreSQL's text format. */
export type TextRow = readonly (string | null)[]
