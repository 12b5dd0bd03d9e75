import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, it } from 'node:test'
import { endWithUs } from '../../../test/support/harness/child-processes.ts'
import { serveControl } from '../../ipc/control-socket.ts'
import { identify, isAlive, type ProcessIdentity } from '../../system/process/process-identity.ts'
import { createHome, homeAt, instanceFolder } from '../home/home.ts'
import { endIncompatibleProcesses } from './incompatible-processes.ts'
import { ProcessList } from './process-list.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-former-'))
after(() => rmSync(root, { recursive: true }))

async function running(): Promise<ProcessIdentity> {
  const child = endWithUs(spawn('sleep', ['600'], { stdio: 'ignore' }))
  await once(child, 'spawn')
  return identify(child.pid ?? 0) ?? assert.fail()
}

it('processes of the first release are ended, and those of the current version continue', async () => {
  const home = homeAt(root)
  createHome(home)
  const [instance, zone] = [await running(), await running()]
  const folder = instanceFolder(home, 'demo-1')
  mkdirSync(folder)
  const socket = join(folder, 'control.sock')
  const server = await serveControl(
    socket,
    () => {},
    () => ({ pid: instance.pid }),
  )
  new ProcessList(home.state).add('zone', 'a', zone.pid, [12_345])
  assert.equal(await endIncompatibleProcesses(home), 2)
  assert.deepEqual([instance, zone].map(isAlive), [false, false])
  assert(!existsSync(socket))
  await server.close()

  const ours = await running()
  new ProcessList(home.state).add('zone', 'a', ours.pid, [])
  writeFileSync(join(home.sockets, '127.0.0.1:12345'), '')
  assert.equal(await endIncompatibleProcesses(home), 0)
  assert(isAlive(ours))
  process.kill(ours.pid)
})
