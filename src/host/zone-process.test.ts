import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, before, describe, it } from 'node:test'
import { endWithUs } from '../../test/support/harness/child-processes.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { askZone } from '../storage/zone/real-zone-client.ts'
import { createHome, homeAt, zoneSocket } from './home/home.ts'
import type { ZoneStatus } from './interface/host-agent.ts'
import { ProcessList } from './processes/process-list.ts'
import { ZoneProcess } from './zone-process.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-zone-'))
const home = homeAt(root)
const NODES = ['a1', 'a2']
const PROGRAM = join(import.meta.dirname, '..', 'storage', 'zone', 'zone-main.ts')

describe('a zone process', () => {
  const said: string[] = []
  const reported: ZoneStatus[] = []
  let zone: ZoneProcess

  before(() => createHome(home))
  after(async () => {
    await zone?.stop()
    rmSync(root, { recursive: true })
  })
  const isRunning = () => zone.status().state === 'running'

  it('is found by its socket when it is in no list, and reports its own addresses', async () => {
    const folder = join(home.zones, 'a')
    const nodes = NODES.flatMap((name) => ['--node', `${name}=${join(folder, name)}:0`])
    mkdirSync(folder, { recursive: true })
    const remaining = endWithUs(
      spawn(process.execPath, [PROGRAM, '--zone', 'a', '--control', zoneSocket(home, 'a'), ...nodes], {
        stdio: ['ignore', 'pipe', 'inherit'],
      }),
    )
    await once(remaining.stdout as Readable, 'data')
    const request = { zone: 'a', nodes: NODES.map((node) => ({ node, address: '127.0.0.1:1' })), settings: [] }
    zone = new ZoneProcess(request, {
      home,
      list: new ProcessList(home.state),
      remaining: [],
      onChange: (status) => void reported.push(status),
      say: (line) => void said.push(line),
      volumeKeys: () => ({}),
    })
    zone.start()
    await until('the process is adopted', isRunning)
    assert.equal(zone.status().pid, remaining.pid)
    assert.deepEqual(zone.status().nodes, (await askZone(zoneSocket(home, 'a'))).nodes)
    assert.deepEqual(reported.at(-1), zone.status())
    assert.deepEqual(
      ProcessList.read(home.state).map(({ kind, pid }) => [kind, pid]),
      [['zone', remaining.pid]],
    )
  })

  it('is restarted when it hangs, unless it answers or was started a short time ago', async () => {
    const { pid } = zone.status()
    await zone.restartIfHung(0)
    process.kill(pid ?? 0, 'SIGSTOP')
    await zone.restartIfHung(600_000)
    assert.equal(zone.status().pid, pid)
    await zone.restartIfHung(0)
    await until('another process runs', () => zone.status().pid !== pid && isRunning())
    assert.equal((await askZone(zoneSocket(home, 'a'))).pid, zone.status().pid)
    assert(said.includes('zone a: it hangs and is being restarted'))
  })
})
