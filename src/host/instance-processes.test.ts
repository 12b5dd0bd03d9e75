import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, before, describe, it } from 'node:test'
import { reportOf } from '../../test/support/fakes/cluster-records.ts'
import { endWithUs } from '../../test/support/harness/child-processes.ts'
import { serveControl } from '../ipc/control-socket.ts'
import { identify, isAlive, type ProcessIdentity } from '../system/process/process-identity.ts'
import { createHome, homeAt, instanceFolder, instanceSocket } from './home/home.ts'
import { InstanceProcesses } from './instance-processes.ts'
import { ProcessList } from './processes/process-list.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-host-'))
const home = homeAt(root)
const openHost = (): InstanceProcesses => {
  const host = new InstanceProcesses({
    home,
    list: new ProcessList(home.state),
    mounting: (command) => command,
    registryAddress: () => home.registry,
    memoryMib: 64,
    onChange: () => {},
    say: () => {},
  })
  host.keepsSpare = false
  return host
}

/** Starts a process that ignores SIGTERM. */
async function startStubbornProcess(): Promise<ProcessIdentity> {
  const child = endWithUs(spawn('sh', ['-c', "trap '' TERM; echo; while :; do sleep 1; done"]))
  await once(child.stdout as Readable, 'data')
  const identity = identify(child.pid ?? 0)
  assert(identity !== undefined)
  return identity
}

describe('instances of this host', () => {
  before(() => createHome(home))
  after(() => rmSync(root, { recursive: true }))

  it('are adopted from the process list, or by their sockets when they are not listed', async () => {
    const [listed, unlisted] = [await startStubbornProcess(), await startStubbornProcess()]
    mkdirSync(instanceFolder(home, 'demo-2'))
    const server = await serveControl(
      instanceSocket(home, 'demo-2'),
      () => {},
      () => reportOf('demo-2', { pid: unlisted.pid, run: 3 }),
    )
    const host = openHost()
    const count = await host.adopt([{ kind: 'instance', name: 'demo-1', ports: [], ...listed }])
    assert.equal(count, 2)
    assert.deepEqual(
      [...host.seen().values()].map(({ name, run, phase }) => [name, run, phase]),
      [
        ['demo-1', null, 'running'],
        ['demo-2', 3, 'running'],
      ],
    )
    assert.deepEqual(
      ProcessList.read(home.state).map(({ pid }) => pid),
      [listed.pid, unlisted.pid],
    )
    host.disconnect()
    await server.close()
    for (const { pid } of [listed, unlisted]) process.kill(pid, 'SIGKILL')
  })

  it('are killed when they do not report while they should stop', async () => {
    const silent = await startStubbornProcess()
    const host = openHost()
    await host.adopt([{ kind: 'instance', name: 'demo-1', ports: [], ...silent }])
    const startedMs = performance.now()
    await host.end('demo-1', 'stop')
    assert.equal(isAlive(silent), false)
    assert(performance.now() - startedMs < 30_000)
    assert.equal(host.seen().get('demo-1')?.phase, 'gone')
  })
})
