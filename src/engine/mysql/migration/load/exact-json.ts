/**
 * Keeps the numbers of JSON documents. MySQL transfers documents as text, and its JSON parser rounds decimals to doubles and can
 * change the last bits of a double. Its SQL parser is exact. Texts are bytes (`latin1`). Pure.
 */
import { literal } from '../../sql/session.ts'

/** A number with an exponent, more than 15 digits, or the trailing zero of a decimal. A match inside a string is harmless. */
const FRAGILE_NUMBER = /(?:^|[ [])-?(?:[\d.]{1,24}e|(?=\d{1,65}\.)[\d.]{17}|\d{19}|\d{1,15}\.\d{1,15}0\b)/
const NUMBER = /-?\d[\d.e+-]*/y
const PUNCTUATION: Readonly<Record<string, string>> = {
  '{': 'JSON_OBJECT(',
  '[': 'JSON_ARRAY(',
  '}': ')',
  ']': ')',
  ':': ',',
}

/** Returns the significant digits of a number. */
export const digitsOf = (number: string): string => number.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '')

/** MySQL prints a double with the fewest digits that identify it, so any other fraction is a decimal. */
function numberLiteral(text: string): string {
  const isDouble = /\.(?:0|\d*[1-9])$/.test(text) && digitsOf(text) === digitsOf(`${Number(text)}`)
  return isDouble ? `${text}e0` : text
}

function stringEnd(text: string, start: number): number {
  let at = start + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at + 1
}

/** @param text a document as MySQL prints it @returns an expression for it; undefined if parsing the text is exact */
export function exactJson(text: string): string | undefined {
  if (!FRAGILE_NUMBER.test(text) || text.startsWith('"')) return undefined
  let sql = ''
  for (let at = 0, end = 0; at < text.length; at = end) {
    const first = text[at]!
    NUMBER.lastIndex = at
    if (first === '"') {
      end = stringEnd(text, at)
      sql += literal(JSON.parse(text.slice(at, end)))
    } else if (NUMBER.test(text)) {
      end = NUMBER.lastIndex
      sql += numberLiteral(text.slice(at, end))
    } else {
      end = at + 1
      sql += PUNCTUATION[first] ?? first
    }
  }
  return `CAST(${sql} AS JSON)`
}
