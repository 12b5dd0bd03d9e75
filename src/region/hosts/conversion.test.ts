import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ProcessList } from '../../host/processes/process-list.ts'
import { identify } from '../../system/process/process-identity.ts'
import { checkProcesses } from './conversion.ts'

describe('the conversion to several hosts', () => {
  it('is refused until the processes of version 0.2.0 have ended, although they were adopted', () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-conversion-'))
    const home = { state: join(folder.path, 'processes.json') }
    const left = { kind: 'zone', name: 'a', ...identify(process.ppid), ports: [] }
    writeFileSync(home.state, JSON.stringify({ format: 1, processes: [left] }))
    const list = new ProcessList(home.state)
    list.add('zone', 'a', process.ppid, [])
    list.add('zone', 'b', process.pid, [])
    assert.throws(() => checkProcesses(home), /left processes running \(zone a\).*borealis down/)
    list.add('zone', 'a', process.pid, [])
    checkProcesses(home)
  })
})
