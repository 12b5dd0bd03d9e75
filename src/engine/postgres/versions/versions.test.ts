import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { availableVersions, MAJORS, selectVersion } from './versions.ts'

describe('versions of PostgreSQL', () => {
  it('have 17 as the default', () => {
    assert.equal(selectVersion(undefined, 'x64').major, 17)
  })

  it('include each major version that Aurora has, with its hash', () => {
    const versions = availableVersions('x64')
    assert.deepEqual([...new Set(versions.map(({ major }) => major))], [...MAJORS])
    for (const { major, name, packages } of versions) {
      assert.ok(name.startsWith(`${major}.`), name)
      if (packages.from === 'npm') assert.match(packages.integrity, /^sha512-[\w+/]{86}==$/)
    }
    assert.equal(new Set(versions.map(({ name }) => name)).size, versions.length, 'a name means one build')
  })

  it('are found by major version and by name', () => {
    const [first] = availableVersions('x64')
    assert.deepEqual(selectVersion('14', 'x64'), first)
    assert.deepEqual(selectVersion(first?.name, 'x64'), first)
  })

  it('are listed in the error for an unknown one', () => {
    assert.throws(() => selectVersion('13', 'x64'), /PostgreSQL 13 is not available: choose one of 14\.\d+, 15\./)
    assert.throws(() => selectVersion('14', 'arm64'), /PostgreSQL 14 is not available: choose one of 15\./)
    assert.throws(() => selectVersion('17', 'mips'), /no packages for mips/)
  })
})
