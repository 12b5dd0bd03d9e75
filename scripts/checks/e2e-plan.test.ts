import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { describe, it } from 'node:test'
import { areaOf, isInArea } from './areas.ts'
import { type E2eFile, parseDeclaration } from './declaration.ts'
import { type Checkout, planE2e } from './e2e-plan.ts'
import { parseSelection } from './selection.ts'

const FILES: readonly E2eFile[] = Object.entries<[seconds: number, declaration: string, passed?: string]>({
  'api/shared-1': [40, 'always', '2027-01-02T10:00Z'],
  'api/shared-2': [40, 'always'],
  'api/short': [10, 'always', '2027-01-02T09:00Z'],
  'dsql/smoke': [50, 'always'],
  'hosts/timed': [5, 'always, alone'],
  'api/long': [100, 'if-time'],
  'dsql/endurance': [100, 'if-time'],
  'hosts/nine': [400, 'release, alone'],
}).map(([name, [seconds, text, time]]) => {
  const path = `test/e2e/${name}`
  return {
    path,
    area: areaOf(path),
    seconds,
    pass: time === undefined ? undefined : { time, commit: 'a' },
    ...(parseDeclaration(`// e2e: ${text}\n`) ?? assert.fail(text)),
  }
})

const NAMES = { stages: ['types', 'unit', 'e2e'], areas: ['api', 'dsql', 'hosts'] }
const select = (args: string) => parseSelection(args.split(' ').filter(Boolean), NAMES)

/** @returns the jobs; optional ones have a question mark */
function plan(args: string, checkout: Partial<Checkout> = {}): string {
  const { jobs } = planE2e(FILES, select(args), {
    commit: 'a',
    changed: [],
    smoke: ['test/e2e/dsql/smoke'],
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
    const checkout = { commit: 'a', changed: [], smoke: [], sharesRegion: () => false }
    assert.deepEqual(planE2e(FILES, select('--all'), checkout).omitted, FILES.slice(-1))
  })

  it('take turns from commit to commit', () => {
    assert.equal(new Set([...'abcdefghij'].map((commit) => plan('--all', { commit }))).size, 2)
  })

  it('in a release are all', () => {
    assert.equal(plan('--release'), 'nine timed long endurance shared-1+shared-2 smoke short')
  })

  it('without arguments are the smoke set, whatever has changed', () => {
    assert.equal(plan('', { changed: ['src/api/server.ts'] }), 'smoke')
  })

  it('with --stale are those without a pass, and then the oldest, as time remains', () => {
    assert.equal(plan('--stale 5'), 'long? shared-2? endurance? smoke? nine? timed? short? shared-1?')
    assert.equal(plan('--stale 5 --only hosts'), 'nine? timed?')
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
    assert.deepEqual(select('--stale 5').stages, ['e2e'])
  })

  it('are refused if a name is unknown, or a time is invalid', () => {
    assert.throws(() => select('--stale 1h'), /--stale needs 1 to 99999 minutes/)
    assert.throws(() => select('--only unit,dqsl'), /unknown stage, tier or area dqsl/)
  })
})

describe('an area', () => {
  it('has changed with its tests or sources, but not with the manual', () => {
    const changes = ['test/e2e/storage/a.ts', 'src/volume/a.ts', 'src/dsql/a.ts', 'docs/spec/volume.md']
    assert.deepEqual(
      changes.map((path) => isInArea('storage', path)),
      [true, true, false, false],
    )
    assert.ok(isInArea('migration', 'src/jobs/imports/import-job.ts'))
    assert.ok(isInArea('upgrade', 'src/jobs/blue-green/switchover-steps.ts'))
  })
})

describe('a declaration', () => {
  it('has a known tier', () => {
    assert.deepEqual(parseDeclaration('// e2e: if-time, alone\n'), { tier: 'if-time', isAlone: true })
    for (const text of ['', '// e2e: 5 s, always', '// e2e: often', '// e2e: always, along'])
      assert.equal(parseDeclaration(text), undefined, text)
  })
})
