/** Every file in `test/` is used by a stage of `npm test`, or by a release. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { AREA_SOURCES, isInArea } from '../../scripts/checks/areas.ts'
import { DECLARATION_FORMAT, parseDeclaration, readE2eFiles } from '../../scripts/checks/declaration.ts'
import { expectedSeconds } from '../../scripts/checks/schedule.ts'
import { SLOW_UNIT_FILES, SMOKE } from '../../scripts/checks/short-run.ts'
import { findUnitFiles } from '../../scripts/checks/stages.ts'
import { parseSource, root, sourceFiles } from './source-file.ts'
import { unreachedFiles } from './unreached-files.ts'

const e2eFiles = readE2eFiles(root)

describe('end-to-end files', () => {
  it(`declare when they run: ${DECLARATION_FORMAT}`, () => {
    const undeclared = e2eFiles.filter(({ path }) => !parseDeclaration(readFileSync(join(root, path), 'utf8')))
    assert.deepEqual(
      undeclared.map(({ path }) => path),
      [],
    )
  })

  it('that always run fit into the 41 minutes that the other stages leave of CI on 2 cores', () => {
    const always = e2eFiles.filter(({ tier }) => tier === 'always')
    assert.ok(expectedSeconds(always, 3) <= 41 * 60, `${expectedSeconds(always, 3)} s`)
    for (const path of SMOKE)
      assert.ok(
        always.some((file) => file.path === path),
        path,
      )
  })

  it('have areas that cover each directory of src', () => {
    const areas = Object.keys(AREA_SOURCES)
    const samples = new Map(globSync('src/**/*.ts', { cwd: root }).map((path) => [dirname(path), path]))
    const unclaimed = [...samples.values()].filter((path) => !areas.some((area) => isInArea(area, path)))
    const patterns = Object.values(AREA_SOURCES).flat()
    const unused = patterns.filter((pattern) => globSync(`src/${pattern}`, { cwd: root }).length === 0)
    assert.deepEqual([...unclaimed, ...unused], [])
    assert.deepEqual(new Set(e2eFiles.map(({ area }) => area)), new Set([...areas, 'external']))
  })
})

it('the slow unit tests exist', () => {
  assert.deepEqual([...new Set(SLOW_UNIT_FILES).difference(new Set(findUnitFiles(root)))], [])
})

describe('a file that no stage reaches', () => {
  it('does not exist in test/', () => {
    const sources = sourceFiles('{bench,scripts,sim,src,test}/**/*.{ts,mjs}')
    const inTest = globSync('test/**', { cwd: root }).filter((path) => statSync(join(root, path)).isFile())
    const tests = [...findUnitFiles(root), ...e2eFiles.map(({ path }) => path)]
    const starts = [...tests, 'sim/mutants.test.ts', 'scripts/release/main.ts', 'test/robustness/endurance.ts']
    assert.deepEqual(unreachedFiles(inTest, sources, starts), [])
  })

  it('is detected', () => {
    const files = {
      'test/a.test.ts': "import './used.ts' // './commented.ts'",
      'test/used.ts': "run('./client.py'); copy(join(dirname, 'scripts')); open('old-home-' + release)",
      'test/client.py': '',
      'test/scripts/one.sh': '',
      'test/fixtures/old-home-0.2.0.tar.zst': '',
      'test/commented.ts': '',
      'test/program.ts': "import './its-part.ts'; open('unused.json')",
      'test/its-part.ts': '',
      'test/fixtures/unused.json': '',
    }
    const sources = Object.entries(files).map(([path, text]) => parseSource(path, text))
    assert.deepEqual(unreachedFiles(Object.keys(files), sources, ['test/a.test.ts']), Object.keys(files).slice(5))
  })
})
