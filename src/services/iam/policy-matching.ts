/** Patterns, ARNs and variables in policies. Pure. */

/** The known values of a request, by lower-case names of condition keys. */
export type RequestContext = ReadonlyMap<string, readonly string[]>

/** Wildcards in patterns. A `*` in the value of a variable is only a character. */
const ANY = '\u0001'
const ONE = '\u0002'

/** Whether a text has the marks for wildcards, which cannot occur in policies or in the values of variables. */
export const hasWildcardMarks = (text: string): boolean => text.includes(ANY) || text.includes(ONE)

/**
 * Whether a text matches a pattern with wildcards. Takes at most the product of both lengths, so no pattern can stop the region.
 */
function matches(pattern: string, text: string): boolean {
  let [p, t, star, resume] = [0, 0, -1, 0]
  while (t < text.length) {
    if (pattern[p] === ANY) {
      star = p++
      resume = t
    } else if (p < pattern.length && (pattern[p] === ONE || pattern[p] === text[t])) {
      p++
      t++
    } else if (star >= 0) {
      p = star + 1
      t = ++resume
    } else return false
  }
  while (pattern[p] === ANY) p++
  return p === pattern.length
}

const withWildcards = (text: string): string => text.replaceAll('*', ANY).replaceAll('?', ONE)

const SPECIAL: Readonly<Record<string, string>> = { '*': '*', '?': '?', $: '$' }

/**
 * Converts a text of a policy to a pattern, and replaces `${aws:username}` and `${aws:username, 'default'}`.
 * @param context null: the policy's version has no variables
 * @returns undefined if the request has no such value: then the text matches nothing
 */
export function patternOf(text: string, context: RequestContext | null, hasWildcards = true): string | undefined {
  const convert = hasWildcards ? withWildcards : (part: string) => part
  if (context === null || !text.includes('${')) return convert(text)
  let pattern = ''
  let rest = text
  for (;;) {
    const found = /\$\{([^}]*)\}/.exec(rest)
    if (found === null) return pattern + convert(rest)
    const [whole, variable = ''] = found
    const [, name = '', fallback] = /^\s*([^,]*?)\s*(?:,\s*'([^']*)'\s*)?$/.exec(variable) ?? []
    const values = context.get(name.toLowerCase())
    const value = SPECIAL[name] ?? (values?.length === 1 ? values[0] : undefined) ?? fallback
    if (value === undefined || hasWildcardMarks(value)) return undefined
    pattern += convert(rest.slice(0, found.index)) + value
    rest = rest.slice(found.index + whole.length)
  }
}

export const matchesPattern = (pattern: string | undefined, text: string): boolean =>
  pattern !== undefined && matches(pattern, text)

/** Actions are compared without regard to case. */
export const matchesAction = (wanted: string, action: string): boolean =>
  matches(withWildcards(wanted.toLowerCase()), action.toLowerCase())

const ARN_PARTS = 6

function partsOf(arn: string): readonly string[] {
  const parts = arn.split(':')
  return [...parts.slice(0, ARN_PARTS - 1), parts.slice(ARN_PARTS - 1).join(':')]
}

/** Compares the six parts of an ARN separately, so a wildcard in one does not extend to the next one. */
export function matchesArn(pattern: string | undefined, arn: string): boolean {
  if (pattern === undefined) return false
  if (pattern === ANY || !pattern.startsWith('arn:')) return matches(pattern, arn)
  const [wanted, given] = [partsOf(pattern), partsOf(arn)]
  return wanted.every((part, i) => matches(part, given[i] ?? ''))
}
