import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pluginObject, releaseNumber } from './variables-plugin.ts'

const PLUGIN = { name: 'aurora', variables: [{ name: 'version' }] }

describe('the plugin with variables', () => {
  it('is made for a release and a processor', () => {
    assert.equal(releaseNumber('8.0.43'), 80_043)
    const [intel, arm] = ['x64', 'arm64'].map((architecture) => pluginObject(PLUGIN, '9.7.4', architecture)!)
    assert.deepEqual([intel!.readUInt16LE(18), arm!.readUInt16LE(18)], [62, 183])
    assert.notDeepEqual(pluginObject(PLUGIN, '9.7.5', 'x64'), intel)
    assert.equal(pluginObject(PLUGIN, '9.7.4', 'riscv64'), undefined)
  })

  it('defines the symbols that the server looks for', () => {
    const text = pluginObject(PLUGIN, '9.7.4', 'x64')!.toString('latin1')
    for (const name of ['plugin_interface_version_', 'sizeof_struct_st_plugin_', 'plugin_declarations_'])
      assert.match(text, new RegExp(`\\0_mysql_${name}\\0`))
  })
})
