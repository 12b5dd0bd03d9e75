import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { readE2eFiles } from '../../scripts/checks/declaration.ts'
import { findUses } from '../../scripts/checks/dependents.ts'
import { findUnitFiles } from '../../scripts/checks/stages.ts'
import { sourceFiles } from './source-file.ts'

/** `path` or `path "text in that file"`, separated by semicolons. */
function enforcers(line: string): { readonly path: string; readonly words: string | undefined }[] {
  return line.split(';').map((part) => {
    const match = /^\s*(\S+)(?:\s+"([^"]+)")?\s*$/.exec(part)
    assert.ok(match, `"${part}" is not a path with words in quotes`)
    return { path: match[1] as string, words: match[2] }
  })
}

/** Returns the tests that every CI run has, with the simulator and the test code that they import. */
function alwaysRun(): Set<string> {
  const sources = sourceFiles('{{sim,test}/**/*.ts,src/**/*.test.ts}')
  const uses = findUses(
    sources,
    sources.map(({ path }) => path),
  )
  const required = readE2eFiles('.').flatMap(({ path, tier }) => (tier === 'always' ? path : []))
  const found = new Set([...findUnitFiles(), ...required, 'sim/simulation.ts', 'sim/mutants.test.ts'])
  // A test that names another one does not run it.
  for (const path of found) for (const used of uses.get(path) ?? []) if (!used.endsWith('.test.ts')) found.add(used)
  return found
}

const ALWAYS_RUN = alwaysRun()

/** These two pages describe designs, and have no numbered invariants. */
const DESCRIPTIONS = ['docs/spec/fsync.md', 'docs/spec/storage-node.md']

for (const spec of globSync('docs/spec/*.md').filter((page) => !DESCRIPTIONS.includes(page))) {
  describe(`invariants of ${spec}`, () => {
    const text = readFileSync(spec, 'utf8')
    const invariants = [...text.matchAll(/^(I\d+)\. ([\s\S]*?)(?=^I\d+\. |(?![\s\S]))/gm)]

    it('are numbered from 1 without gaps', () => {
      assert.deepEqual(
        invariants.map(([, name]) => name),
        invariants.map((_, i) => `I${i + 1}`),
      )
      assert.ok(invariants.length > 0)
    })

    for (const [, name, body = ''] of invariants) {
      it(`${name} names tests that exist, and one that always runs`, () => {
        const line = /^Enforced by: (.+)$/m.exec(body)?.[1]
        assert.ok(line, `${name} has no line "Enforced by:"`)
        assert.ok(
          enforcers(line).some(({ path }) => ALWAYS_RUN.has(path)),
          `${name} names only optional tests`,
        )
        for (const { path, words } of enforcers(line)) {
          assert.ok(existsSync(path), `${name}: ${path} does not exist`)
          if (words !== undefined)
            assert.ok(readFileSync(path, 'utf8').includes(words), `${name}: "${words}" is not in ${path}`)
        }
      })
    }
  })
}
