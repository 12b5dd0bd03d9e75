/** Finds the name that a user meant. */

/** Longer words are no typing errors, and would take long to compare. */
const TYPED_CHARS_MAX = 100
/** Shorter words begin too many names. */
const PREFIX_CHARS_MIN = 3

/** Counts insertions, deletions, replacements and swaps of neighbouring letters. */
function editDistance(a: string, b: string): number {
  const rows: number[][] = []
  const at = (i: number, j: number): number => (i === 0 || j === 0 ? i + j : rows[i]![j]!)
  for (let i = 1; i <= a.length; i++) {
    const row: number[] = []
    rows[i] = row
    for (let j = 1; j <= b.length; j++) {
      const isSwapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      const diagonal = isSwapped ? at(i - 2, j - 2) + 1 : at(i - 1, j - 1) + Number(a[i - 1] !== b[j - 1])
      row[j] = Math.min(at(i - 1, j) + 1, at(i, j - 1) + 1, diagonal)
    }
  }
  return at(a.length, b.length)
}

/** @returns the names that are closest to `typed`, or else those that begin or end with it; none when all are far from it */
export function closestNames(typed: string, names: readonly string[]): string[] {
  if (typed.length > TYPED_CHARS_MAX) return []
  const word = typed.toLowerCase()
  const distances = names.map((name) => editDistance(word, name))
  const least = Math.min(...distances)
  if (least <= (word.length < 6 ? 1 : 2)) return names.filter((_, i) => distances[i] === least)
  return word.length < PREFIX_CHARS_MIN ? [] : names.filter((name) => name.startsWith(word) || name.endsWith(word))
}

/** `a, b or c` */
export const choiceText = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`

/** @returns the end of an error message; empty without names */
export const suggestionText = (names: readonly string[]): string =>
  names.length === 0 ? '' : ` (did you mean ${choiceText(names)}?)`
