/** Follows the `SET` statements of a script without a server, to know how its next statements must be read. Pure. */
import type { StatementEditor } from '../catalog/statement-editor.ts'

export interface TextSettings {
  readonly sqlMode: string
  readonly characterSet: string
}

const CLIENT_SET = 'CHARACTER_SET_CLIENT'
const SESSION_PREFIX = /^(?:@ @ )?(?:(?:SESSION|LOCAL) (?:\. )?)?/

/** Returns `SQL_MODE` for a session variable, and `@ NAME` for a user variable. */
const variableOf = (words: readonly string[]): string =>
  words.join(' ').toUpperCase().replace(SESSION_PREFIX, '').replace(/`| :$/g, '')

export class ScriptVariables {
  /** A value is undefined if only a server can compute it. */
  readonly #values = new Map<string, string | undefined>([[CLIENT_SET, 'utf8mb4']])
  /** Whether a computed `sql_mode` could change the quoting. */
  #mayLackEscapes: boolean

  constructor(sqlMode: string) {
    this.#values.set('SQL_MODE', sqlMode)
    this.#mayLackEscapes = /NO_BACKSLASH_ESCAPES/i.test(sqlMode)
  }

  setNames(characterSet: string | undefined): void {
    this.#values.set(CLIENT_SET, characterSet)
  }

  #evaluate(editor: StatementEditor, first: number, end: number): string | undefined {
    const words = editor.words.slice(first, end)
    if (words[0] === '@') return this.#values.get(variableOf(words))
    return words.length === 1 && !/^(?:DEFAULT|\d)/.test(`${words[0]}`) ? editor.valueAt(first) : undefined
  }

  /** @param editor has a `SET` @returns undefined if only a server knows the settings after it */
  assign(editor: StatementEditor): TextSettings | undefined {
    const { words, depths } = editor
    this.#mayLackEscapes ||= words.some((word) => /NO_BACKSLASH_ESCAPES/i.test(word))
    const ends = [...words.keys().filter((at) => words[at] === ',' && depths[at] === 0), words.length]
    // MySQL evaluates all values before it assigns the first.
    const assignments = ends.map((end, i) => {
      const first = (ends[i - 1] ?? 0) + 1
      if (/^(?:NAMES|CHARSET|CHAR|CHARACTER)$/.test(`${words[first]}`)) {
        const at = first + (words[first + 1] === 'SET' ? 2 : 1)
        return [CLIENT_SET, this.#evaluate(editor, at, at + 1)] as const
      }
      const length = Math.max(words.slice(first, end).indexOf('='), 0)
      return [variableOf(words.slice(first, first + length)), this.#evaluate(editor, first + length + 1, end)] as const
    })
    for (const [name, value] of assignments) this.#values.set(name, value)
    const sqlMode = this.#values.get('SQL_MODE') ?? (this.#mayLackEscapes ? undefined : '')
    const characterSet = this.#values.get(CLIENT_SET)?.toLowerCase()
    return sqlMode === undefined || characterSet === undefined ? undefined : { sqlMode, characterSet }
  }
}
