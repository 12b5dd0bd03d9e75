import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { describe, it } from 'node:test'
import { areaOf, type E2eFile, parseDeclaration } from './declaration.ts'
import { type Checkout, isAreaChanged, planE2e } from './e2e-plan.ts'
import { parseSelection } from './selection.ts'

const FILES: readonly E2eFile[] = Object.entries({
  'api/shared-1': '40 s, always',
  'api/shared-2': '40 s, always',
  'api/short': '10 s, always',
  'dsql/smoke': '50 s, always',
  'hosts/timed': '5 s, always, alone',
  'api/long': '100 s, if-time',
  'dsql/endurance': '100 s, if-time',
  'hosts/nine': '400 s, release, alone',
}).map(([name, text]) => {
  const path = `test/e2e/${name}`
  return { path, area: areaOf(path), ...(parseDeclaration(`// e2e: ${text}\n`) ?? assert.fail(text)) }
})

const NAMES = { stages: ['types', 'unit', 'e2e'], areas: ['api', 'dsql', 'hosts'] }
const select = (args: string) => parseSelection(args.split(' ').filter(Boolean), NAMES)

/** @returns the jobs; optional ones have a question mark */
function plan(args: string, checkout: Partial<Checkout> = {}): string {
  const { jobs } = planE2e(FILES, select(args), {
    commit: 'a',
    changed: [],
    smoke: ['test/e2e/dsql/smoke'],
    due: [],
    sharesRegion: (path) => path.includes('shared'),
    ...checkout,
  })
  return jobs
    .map(({ paths, isRequired }) => paths.map((path) => basename(path)).join('+') + (isRequired ? '' : '?'))
    .join(' ')
}

const ALWAYS = 'timed shared-1+shared-2 smoke short'

describe('the end-to-end files of a run', () => {
  it('in CI are those that always run, and then changed areas first', () => {
    assert.equal(plan('--all', { changed: ['src/api/server.ts'] }), `${ALWAYS} long? endurance?`)
    assert.equal(plan('--all', { changed: ['src/dsql/base.ts'] }), `${ALWAYS} endurance? long?`)
    const checkout = { commit: 'a', changed: [], smoke: [], due: [], sharesRegion: () => false }
    assert.deepEqual(planE2e(FILES, select('--all'), checkout).omitted, FILES.slice(-1))
  })

  it('take turns from commit to commit', () => {
    assert.equal(new Set([...'abcdefghij'].map((commit) => plan('--all', { commit }))).size, 2)
  })

  it('in a release are all', () => {
    assert.equal(plan('--release'), 'nine timed long endurance shared-1+shared-2 smoke short')
  })

  it('without arguments are the smoke set, and due files as time remains', () => {
    const due = ['hosts/nine', 'api/short', 'dsql/smoke', 'api/long', 'api/shared-1'].map((name) => `test/e2e/${name}`)
    assert.equal(plan('', { due }), 'smoke short? shared-1?')
  })

  it('can be chosen by stage, area, tier and path', () => {
    assert.equal(plan('--only e2e'), ALWAYS)
    assert.equal(plan('--only processes'), ALWAYS)
    assert.equal(plan('--only hosts,dsql'), 'nine timed endurance smoke')
    assert.equal(plan('--only hosts --only always'), 'timed')
    assert.equal(plan('--all --only long'), 'long endurance')
    assert.equal(plan('--only e2e nine short'), 'nine short')
  })
})

describe('the arguments of the checks', () => {
  it('choose stages, of which an area implies e2e', () => {
    assert.deepEqual(select('').stages, NAMES.stages)
    assert.deepEqual(select('--only unit,types').stages, ['types', 'unit'])
    assert.deepEqual(select('--only types,dsql').stages, ['types', 'e2e'])
  })

  it('are refused if a name is unknown', () => {
    assert.throws(() => select('--only unit,dqsl'), /unknown stage, tier or area dqsl/)
  })
})

describe('an area', () => {
  it('has changed with its tests or sources, but not with the manual', () => {
    const changes = ['test/e2e/storage/a.ts', 'src/volume/a.ts', 'src/dsql/a.ts', 'docs/spec/volume.md']
    assert.deepEqual(
      changes.map((path) => isAreaChanged('storage', [path])),
      [true, true, false, false],
    )
  })
})

describe('a declaration', () => {
  it('has a duration and a known tier', () => {
    assert.deepEqual(parseDeclaration('// e2e: 5 s, if-time, alone\n'), { seconds: 5, tier: 'if-time', isAlone: true })
    for (const text of ['', '// e2e: 5 s', '// e2e: 0 s, always', '// e2e: 5 s, often', '// e2e: 5 s, always, along'])
      assert.equal(parseDeclaration(text), undefined, text)
  })
})
