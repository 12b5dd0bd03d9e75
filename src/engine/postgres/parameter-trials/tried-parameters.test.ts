import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import type { Parameters } from '../parameters/parameters.ts'
import { TriedParameters } from './tried-parameters.ts'

const DEFAULTS = { max_connections: '112', wal_level: 'replica' }

describe('parameters of an instance', () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-tried-'))
  after(() => rmSync(folder, { recursive: true }))
  let files = 0

  /** @param problem why an engine does not start with parameters; undefined if it does */
  function engineWith(problem: (parameters: Parameters) => string | undefined, needs: Parameters = {}) {
    const path = join(folder, `${files++}.json`)
    const starts: Parameters[] = []
    const troubles: unknown[] = []
    const open = (engine = '17.10, 1024 MiB') =>
      TriedParameters.open({
        path,
        engine,
        defaults: DEFAULTS,
        mayPreventStart: async (name) => name !== 'work_mem',
        withStarts: (use) =>
          use(async (parameters) => {
            starts.push(parameters)
            return problem(parameters)
          }),
        withNeeds: async (parameters) => ({ ...parameters, ...needs }),
        onError: (error) => troubles.push(error),
      })
    return { open, starts, troubles }
  }
  const noLibrary = ({ shared_preload_libraries: libraries }: Parameters) =>
    libraries === 'passwordcheck' ? 'could not access file' : undefined
  const BAD = { name: 'shared_preload_libraries', value: 'passwordcheck', reason: 'could not access file' }

  it('are not tested if they are defaults or cannot prevent a start', async () => {
    const { open, starts } = engineWith(() => 'nothing starts')
    const wanted = { max_connections: '112', work_mem: '64' }
    assert.deepEqual(await (await open()).accept(wanted), { parameters: wanted, refused: [] })
    assert.equal(starts.length, 0)
  })

  it('are tested once, even if the process is restarted', async () => {
    const { open, starts } = engineWith(() => undefined)
    const wanted = { max_connections: '500' }
    for (let i = 0; i < 3; i++) assert.deepEqual((await (await open()).accept(wanted)).refused, [])
    assert.equal(starts.length, 1)
    await (await open('17.10, 512 MiB')).accept(wanted)
    assert.equal(starts.length, 2, 'with another memory size, they are tested again')
  })

  it('keep their last working values if they prevent a start, and the others are applied', async () => {
    const { open } = engineWith(noLibrary)
    const tried = await open()
    await tried.recordSuccess((await tried.accept({ shared_preload_libraries: 'auto_explain' })).parameters)
    const wanted = { max_connections: '500', shared_preload_libraries: 'passwordcheck', max_wal_senders: '30' }
    assert.deepEqual(await tried.accept(wanted), {
      parameters: { ...wanted, shared_preload_libraries: 'auto_explain' },
      refused: [BAD],
    })
  })

  it('need few tests to find a wrong one among many', async () => {
    const { open, starts } = engineWith(({ p13 }) => (p13 === '1' ? 'no' : undefined))
    const wanted = Object.fromEntries(Array.from({ length: 32 }, (_, i) => [`p${i}`, '1']))
    const { parameters, refused } = await (await open()).accept(wanted)
    assert.deepEqual(refused, [{ name: 'p13', value: '1', reason: 'no' }])
    assert.equal(Object.keys(parameters).length, 31)
    assert(starts.length <= 12, `${starts.length}`)
  })

  it('are applied in order if two exclude each other', async () => {
    const { open } = engineWith(({ a, b }) => (a && b ? 'not both' : undefined))
    const { parameters, refused } = await (await open()).accept({ a: '1', b: '1' })
    assert.deepEqual([parameters, refused], [{ a: '1' }, [{ name: 'b', value: '1', reason: 'not both' }]])
  })

  it('are applied untested if the trial engine never starts, and tested again later', async () => {
    const { open, starts } = engineWith(() => 'no space left on device')
    const wanted = { max_connections: '500' }
    assert.deepEqual(await (await open()).accept(wanted), { parameters: wanted, refused: [] })
    const before = starts.length
    await (await open()).accept(wanted)
    assert(starts.length > before)
  })

  it('are refused without a test if they would load arbitrary code, even if an old parameter group contains them', async () => {
    const { open, starts } = engineWith(() => undefined)
    const { parameters, refused } = await (await open()).accept({ shared_preload_libraries: '/tmp/evil.so' })
    assert.deepEqual(parameters, {})
    assert.match(refused[0]?.reason ?? '', /allowed are auto_explain/)
    assert.equal(starts.length, 0)
  })

  it('get their last working values if they conflict with the data', async () => {
    const { open } = engineWith(() => undefined)
    const tried = await open()
    await tried.recordSuccess((await tried.accept({ wal_level: 'logical', max_connections: '500' })).parameters)
    const wanted = { max_connections: '600' }
    await tried.accept(wanted)
    const reason = 'logical replication slot "s" exists, but wal_level < logical'
    await tried.recordFailure(reason)
    const fallback = { max_connections: '600', wal_level: 'logical' }
    const refused = [{ name: 'wal_level', value: 'replica', reason }]
    assert.deepEqual(await tried.accept(wanted), { parameters: fallback, refused })
    await tried.recordSuccess(fallback)
    assert.deepEqual(await (await open()).accept(wanted), { parameters: fallback, refused }, 'also at the next start')
    await tried.retryRefused()
    assert.deepEqual((await (await open()).accept(wanted)).refused, [], 'until the instance is stopped')
  })

  it('are raised to what the data requires if the instance never ran', async () => {
    const { open } = engineWith(() => undefined, { max_prepared_transactions: '30' })
    const tried = await open()
    await tried.accept({ max_connections: '112' })
    await tried.recordFailure('maximum number of prepared transactions reached')
    const { parameters, refused } = await tried.accept({ max_connections: '112' })
    assert.deepEqual(parameters, { max_connections: '112', max_prepared_transactions: '30' })
    assert.deepEqual(
      refused.map(({ name }) => name),
      ['max_prepared_transactions'],
    )
  })

  it('are not considered the cause if the engine does not start with the last working ones either', async () => {
    const { open } = engineWith(() => undefined)
    const tried = await open()
    await tried.recordSuccess((await tried.accept({ max_connections: '500' })).parameters)
    await tried.accept({ max_connections: '600' })
    await tried.recordFailure('could not read a file')
    assert.equal((await tried.accept({ max_connections: '600' })).parameters.max_connections, '600')
    await tried.recordFailure('could not read a file')
    assert.equal((await tried.accept({ max_connections: '600' })).parameters.max_connections, '500')
    await tried.recordFailure('could not read a file')
    assert.deepEqual(await tried.accept({ max_connections: '600' }), {
      parameters: { max_connections: '600' },
      refused: [],
    })
  })

  it('stay unchanged if the engine fails for another reason later', async () => {
    const { open } = engineWith(() => undefined)
    const tried = await open()
    await tried.recordSuccess((await tried.accept({ max_connections: '500' })).parameters)
    await tried.recordFailure('the disk is full')
    assert.deepEqual(await tried.accept({ max_connections: '500' }), {
      parameters: { max_connections: '500' },
      refused: [],
    })
  })
})
