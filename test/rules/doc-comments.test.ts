/** Doc comments in `src` say what their subject is or does: they begin with a noun or a verb. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { isTest, root } from './source-file.ts'

const PRONOUNS = `It Its They Their Theirs Them This That These Those There Who Whom Whose Whoever What Whatever Which None
  Nobody Somebody Anybody Everybody Someone Anyone Everyone Nothing Something Anything Everything`
const PREPOSITIONS = `About Above According Across After Against Along Among Around As At Before Behind Below Beside Besides
  Between Beyond By Despite During Except For From In Inside Instead Into Like Of On Onto Out Outside Over Per Since Through
  To Towards Under Unlike Until Up Upon Via With Within Without`
/** These words are pronouns unless a noun follows: "One of the kinds", but "All extents". */
const QUANTIFIERS = 'All Another Any Both Each Most One Other Others Several Some'
const NO_NOUNS = 'of that which who whose for with without in is are has have'

const anyOf = (words: string): string => `(?:${words.split(/\s+/).join('|')})(?![\\w-])`
const BAD_START = new RegExp(
  `^(?:${anyOf(PRONOUNS)}|${anyOf(PREPOSITIONS)}|${anyOf(QUANTIFIERS)}(?:[.,:;]| ${anyOf(NO_NOUNS)}))`,
)

/** Returns the first lines of the doc comments that break the rule. */
const badComments = (source: string): string[] =>
  [...source.matchAll(/\/\*\*[\s*]*(.*)/g)].map(([, line = '']) => line).filter((line) => BAD_START.test(line))

describe('doc comments begin with a noun or a verb', () => {
  it('in src, apart from tests', () => {
    const paths = globSync('src/**/*.{ts,sql}', { cwd: root }).filter((path) => !isTest(path))
    const problems = paths.flatMap((path) =>
      badComments(readFileSync(join(root, path), 'utf8')).map((line) => `${path}: ${line}`),
    )
    assert.deepEqual(problems, [])
  })

  it('not with a pronoun or a preposition', () => {
    for (const text of ['Those that the server has.', 'Of the engine.', 'One for each block.', '\n * By name.\n'])
      assert.equal(badComments(`/** ${text} */`).length, 1, text)
  })

  it('which may have an article or a quantifier, or look like a preposition', () => {
    for (const text of ['The settings.', 'Returns them.', 'All extents.', 'Inodes by number.', 'In-place reads.'])
      assert.deepEqual(badComments(`/** ${text} */`), [], text)
  })
})
