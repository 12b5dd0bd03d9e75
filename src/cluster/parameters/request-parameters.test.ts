import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { engineNamed } from '../../engine/engines.ts'
import { RequestParameters } from './request-parameters.ts'

describe('parameters for requests', () => {
  it('are listed for every version that Borealis installs', async () => {
    const postgres = engineNamed('postgres').versions.available()
    const versions = { postgres: postgres.map(({ name }) => name), mysql: ['8.0', '8.4', '9.7'] }
    for (const [engine, names] of Object.entries(versions))
      for (const name of names) {
        const definitions = await engineNamed(engine).parameters.listed(name)
        assert.equal(definitions?.get('max_connections')?.dataType, 'integer', `${engine} ${name}`)
      }
  })

  it('do not wait for an engine whose installation is being completed', async (t) => {
    const engine = engineNamed('postgres')
    t.mock.method(engine.programs, 'isInstalled', async () => true)
    const never = () => new Promise<never>(() => {})
    const parameters = new RequestParameters('', { definitions: never, findInvalidValue: never }, 1)
    const { family } = engine.versions.select()
    assert.ok((await parameters.definitions(family)).has('work_mem'))
    assert.equal(await parameters.findInvalidValue(family, new Map([['work_mem', '64']])), undefined)
  })
})
