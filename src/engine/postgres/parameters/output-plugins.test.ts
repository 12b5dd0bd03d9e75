import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import type { PostgresBinaries } from '../installation/binaries.ts'
import { selectVersion } from '../versions/versions.ts'
import { outputPluginLibraries } from './output-plugins.ts'

describe('output_plugin_libraries', () => {
  const root = mkdtempSync(join(tmpdir(), 'borealis-plugins-'))
  after(() => rmSync(root, { recursive: true }))

  /** An installation whose server has reported these parameters. */
  function installation(name: string, libraries: readonly string[], parameters: readonly object[]): PostgresBinaries {
    const version = selectVersion('17.12')
    const folder = join(root, name, 'postgres')
    mkdirSync(folder, { recursive: true })
    for (const library of libraries) writeFileSync(join(folder, `${library}.so`), '')
    writeFileSync(join(root, name, `parameters-${version.id}-2.json`), JSON.stringify(parameters))
    const extensions = folder
    return { version, folder, libraries: folder, extensions, postgres: '', initdb: '' }
  }
  const parameter = { name: 'output_plugin_libraries', defaultValue: 'pgoutput, test_decoding' }

  it('includes installed plugins of other packages', async () => {
    const binaries = installation('current', ['wal2json'], [parameter])
    assert.equal(await outputPluginLibraries(binaries), 'pgoutput, test_decoding, wal2json')
  })

  it('is not set without such plugins, or when the release does not know it', async () => {
    assert.equal(await outputPluginLibraries(installation('plain', [], [parameter])), undefined)
    assert.equal(await outputPluginLibraries(installation('earlier', ['wal2json'], [])), undefined)
  })
})
