import type { Finding } from '../../../interface/migration.ts'

/** Keeps a finding readable in a terminal. */
const NAMES_MAX = 20

export const problem = (text: string, remedy: string): Finding => ({ is: 'problem', text, remedy })
export const note = (text: string, remedy?: string): Finding => ({ is: 'note', text, ...(remedy && { remedy }) })

/** Appends names to the text of a finding. @returns nothing if there are none */
export function naming(names: Iterable<string>, finding: Finding): Finding[] {
  const all = [...new Set(names)]
  const more = all.length > NAMES_MAX ? ` and ${all.length - NAMES_MAX} more` : ''
  return all.length === 0 ? [] : [{ ...finding, text: `${finding.text}: ${all.slice(0, NAMES_MAX).join(', ')}${more}` }]
}

/** Collects the names that each finding applies to. */
export class FindingList {
  readonly #names = new Map<Finding, Set<string>>()

  add(finding: Finding, name: string): void {
    this.#names.set(finding, (this.#names.get(finding) ?? new Set<string>()).add(name))
  }

  namesOf(finding: Finding): string[] {
    return [...(this.#names.get(finding) ?? [])]
  }

  get all(): Finding[] {
    return [...this.#names].flatMap(([finding, names]) => naming(names, finding))
  }
}
