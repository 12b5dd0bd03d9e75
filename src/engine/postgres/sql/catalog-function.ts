/** Defines a function in `pg_catalog` whose text is computed. Fixed ones are in the `.sql` files of `../surface`. */
import { literal } from './quoting.ts'

export interface AuroraFunction {
  readonly name: string
  /** The parameter list in SQL, with parentheses. */
  readonly parameters: string
  readonly returns: string
  /** Language, volatility and security mode in SQL. */
  readonly kind: string
  readonly body: string
  /** The description in `aurora_list_builtins`. */
  readonly description: string
}

/** Statements that create or replace a function. */
export const createFunction = ({ name, parameters, returns, kind, body, description }: AuroraFunction): string => `
CREATE OR REPLACE FUNCTION pg_catalog.${name}${parameters} RETURNS ${returns} ${kind} AS $borealis$${body}$borealis$;
COMMENT ON FUNCTION pg_catalog.${name} IS ${literal(description)};`
