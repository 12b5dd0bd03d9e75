/** The words of which Borealis's own messages can consist: those of its source code, and the system's errors. */
import { globSync, readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { getSystemErrorMap } from 'node:util'
import { wordsOf } from './text-masking.ts'

export function ownVocabulary(): Set<string> {
  const root = join(import.meta.dirname, '../..')
  const words = new Set(wordsOf(JSON.stringify([constants.errno, constants.signals, [...getSystemErrorMap()]])))
  // An installed package has JavaScript.
  for (const file of globSync('**/*.{ts,js}', { cwd: root }))
    if (!file.includes('.test.'))
      for (const word of wordsOf(`${file} ${readFileSync(join(root, file), 'utf8')}`)) words.add(word)
  return words
}
