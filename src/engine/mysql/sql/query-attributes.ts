/**
 * Query attributes pass users' data to the server where no other session can read it. The process list and `performance_schema` show
 * literals, user variables, and also the parameters of prepared statements.
 */

import { OWN_CAPABILITIES } from '../wire/handshake.ts'
import { CAPABILITY, type QueryAttributes } from '../wire/messages.ts'

export interface AttributedSql {
  readonly sql: string
  readonly attributes: QueryAttributes
}

/** The capabilities of a session that sends attributes. */
export const WITH_ATTRIBUTES = OWN_CAPABILITIES | CAPABILITY.queryAttributes

/** The component with the function that reads them. */
export const ATTRIBUTES_COMPONENT = 'file://component_query_attributes'

/** The function silently cuts a value after 1,023 bytes. */
const PIECE_BYTES = 1000

/**
 * Returns an expression for a text, which is a constant to the optimizer. The server searches all attributes for each piece: that takes
 * 50 ms for 1 MB, and 3 s for 8 MB.
 */
export function asAttributes(name: string, text: string): AttributedSql {
  const attributes: Record<string, string> = {}
  const [encoder, piece] = [new TextEncoder(), new Uint8Array(PIECE_BYTES)]
  for (let at = 0, nth = 0; nth === 0 || at < text.length; nth++) {
    const { read } = encoder.encodeInto(text.slice(at, at + PIECE_BYTES), piece)
    attributes[`${nth}${name}`] = text.slice(at, at + read)
    at += read
  }
  return {
    sql: `CONCAT(${Object.keys(attributes).map((each) => `mysql_query_attribute_string('${each}')`)})`,
    attributes,
  }
}
